"""Reports the values of a container's keys that have no effect."""

from __future__ import annotations

import re

from agent.api.lxc.disks import ROOT_KEY
from agent.api.lxc.grants import is_bind
from agent.api.lxc.options import DNS_FIELDS
from agent.api.notices import NoEffect, report_no_effect
from agent.api.properties import OptionTexts, parse_properties
from agent.api.sizes import parse_allocation, parse_size
from agent.guest_model.spellings import SYSTEM, UNMANAGED

VOLUME = (NoEffect("replication includes every volume", ("1",), key="replicate"),)
ROOT = (*VOLUME, NoEffect("backups always contain the root disk", ("1",), key="backup"))
DIRECTORY = (
    NoEffect("backups contain no directory of the node", ("0",), key="backup"),
    NoEffect("replicas contain no directory of the node", ("0",), key="replicate"),
    NoEffect("the directory's storage decides whether it is shared", ("0",), key="shared"),
)
IPV6_METHODS = {
    "manual": "the kernel always follows router advertisements",
    "dhcp": "the NIC uses DHCP for IPv4, and its distribution's default for IPv6",
}


def report_ineffective(texts: OptionTexts, system: str = "") -> None:
    """Check valid texts. `system` is the container's `ostype` before the change."""
    for key in filter(texts.get, DNS_FIELDS) if texts.get(SYSTEM, system) == UNMANAGED else ():
        report_no_effect(key, f"a container with {SYSTEM}={UNMANAGED} gets no network files")
    for key, text in texts.items():
        if re.fullmatch(f"{ROOT_KEY}|mp[0-9]+", key):
            _report_disk(key, text)
        elif re.fullmatch("net[0-9]+", key):
            if (method := parse_properties(key, text).get("ip6", "")) in IPV6_METHODS:
                report_no_effect(f"ip6={method} of {key}", IPV6_METHODS[method])


def _report_disk(key: str, text: str) -> None:
    for mark in ROOT if key == ROOT_KEY else DIRECTORY if is_bind(key, text) else VOLUME:
        mark.report(key, text)
    values = parse_properties(key, text, implied="volume")
    allocation = parse_allocation(values.get("volume", ""))
    if allocation and "size" in values and parse_size(key, values["size"]) != allocation[1]:
        report_no_effect(f"size={values['size']} of {key}", "STORAGE:GIBIBYTES gives the size")
