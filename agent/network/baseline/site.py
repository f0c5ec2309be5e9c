"""Reads what the baseline protects. It needs neither the cluster nor libvirt to run."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from agent.cluster.floating_ip import find_virtual_ip
from agent.cluster.pacemaker import cib
from agent.cluster.pacemaker.corosync_conf import read_corosync_conf
from agent.cluster.peer_config import read_known_addresses
from agent.cluster.previous_release.channels import list_open_ports
from agent.core.process import run
from agent.network.baseline.nftables import Site
from agent.node.guest_interfaces import PORT_PREFIXES, list_own_addresses
from agent.storage.ceph.node_files import RULES as CEPH_RULES

SYSCTL_FOLDER = Path("/etc/sysctl.d")
LIBVIRT_NETWORKS = Path("/run/libvirt/network")
# Only such names of interfaces are written into rules.
PLAIN_NAME = re.compile(r"[A-Za-z0-9_.+@-]+")


def read_site() -> Site:
    """Raises SlipwayError or OSError."""
    own, others, virtual = list_own_addresses(), _list_member_addresses(), _list_virtual_ips()
    links = json.loads(run(["ip", "-json", "-details", "address", "show"]).stdout)
    used = [x for x in links if own.intersection(y.get("local") for y in x.get("addr_info", ()))]
    macs = {x["address"] for x in used if x.get("link_type") == "ether"}
    return Site(
        addresses=own | others | virtual,
        macs=macs | _list_neighbour_macs(others - virtual),
        has_ceph=CEPH_RULES.exists(),
        further_ports=list_open_ports(),
        isolated_bridges=_list_isolated_bridges(links, {x["ifname"] for x in used}),
        routed_bridges=sorted(filter(PLAIN_NAME.fullmatch, _list_routed_bridges())),
        routed_families=[family for family in ("ipv4", "ipv6") if _is_router(family)],
    )


def _list_member_addresses() -> set[str]:
    if (conf := read_corosync_conf()) is None:
        return set()
    links = (address for node in conf.nodes for address in node.addresses)
    return _select_addresses([*links, *read_known_addresses()])


def _list_virtual_ips() -> set[str]:
    with suppress(FileNotFoundError, ElementTree.ParseError):
        if found := find_virtual_ip(cib.SAVED.read_text()):
            return _select_addresses([found.address])
    return set()


def _select_addresses(texts: Collection[str]) -> set[str]:
    found = set()
    for text in texts:
        with suppress(ValueError):
            found.add(str(ip_address(text)))
    return found


def _list_neighbour_macs(addresses: Collection[str]) -> set[str]:
    """Members talk to each other all the time, so the kernel knows their MAC addresses."""
    neighbours = json.loads(run(["ip", "-json", "neighbour", "show"]).stdout)
    macs = (x.get("lladdr", "") for x in neighbours if x["dst"] in addresses)
    return {mac for mac in macs if mac.count(":") == 5}


def _list_isolated_bridges(links: list[dict[str, Any]], used: Collection[str]) -> list[str]:
    """A guest network is in another group, and may be about to get its uplink."""
    connected = {x.get("master") for x in links if not x["ifname"].startswith(PORT_PREFIXES)}
    bridges = (x for x in links if x.get("linkinfo", {}).get("info_kind") == "bridge")
    names = {x["ifname"] for x in bridges if x.get("group") == "default"}
    return sorted(filter(PLAIN_NAME.fullmatch, names.difference(connected, used)))


def _list_routed_bridges() -> Iterator[str]:
    for path in LIBVIRT_NETWORKS.glob("*.xml"):
        with suppress(FileNotFoundError, ElementTree.ParseError):
            status = ElementTree.parse(path)
            modes = {each.get("mode", "nat") for each in status.iter("forward")}
            if modes & {"nat", "route", "open"}:
                yield from (each.get("name", "") for each in status.iter("bridge"))


def _is_router(family: str) -> bool:
    """Return whether the administrator has enabled forwarding."""
    pattern = rf"(?m)^\s*-?net[./]{family}[./](ip_forward|conf[./]\S+[./]forwarding)\s*=\s*1"
    files = (path for path in SYSCTL_FOLDER.glob("*.conf") if path.is_file())
    return any(re.search(pattern.encode(), path.read_bytes()) for path in files)
