"""Reads this node's stored network configuration, its NICs, and whom it reaches."""

from __future__ import annotations

import json
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from agent.cluster.pacemaker.corosync_conf import read_corosync_conf
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.network.node.description import StoredNetwork
from agent.network.node.planning.hardware import NetworkInterface
from agent.node import config
from agent.node.ovs import query as ovs

# NetworkManager ignores these files, and hidden ones.
IGNORED_SUFFIXES = ("~", ".nmmeta", ".pem", ".der")


def read_stored() -> StoredNetwork:
    """Return what the node configures when it boots. Raises SlipwayError on an adopted host."""
    if config.load(config.PATH).adopted:
        raise SlipwayError(
            "Slipway does not manage the network of an adopted host",
            hint="Use the host's own network tools.",
            code=ErrorCode.CONFLICT,
        )
    paths = (x for x in sorted(ovs.PROFILES.glob("[!.]*")) if not x.name.endswith(IGNORED_SUFFIXES))
    files = {x.name: x.read_text(errors="replace") for x in paths if x.is_file()}
    return StoredNetwork(files=files, ovs=ovs.read_config())


def read_nics() -> dict[str, NetworkInterface]:
    """Return the Ethernet NICs. A veth interface counts unless it belongs to a guest."""
    nics = {}
    for link in _query("-details", "link", "show", "group", "default"):
        name, info = link["ifname"], link.get("linkinfo", {})
        is_nic = info.get("info_kind", "veth") == "veth" and not name.startswith("veth")
        if is_nic and link["link_type"] == "ether":
            mac = link.get("permaddr") or info.get("info_slave_data", {}).get("perm_hwaddr")
            nics[name] = NetworkInterface(name=name, mac=mac or link["address"])
    return nics


def list_current_addresses() -> dict[str, str]:
    """Return the interface of each IP address that the node has now."""
    links = _query("address", "show", "scope", "global")
    return {x["local"]: link["ifname"] for link in links for x in link.get("addr_info", ()) if x}


def list_gateways() -> set[str]:
    """Return the current default gateways. A link-local one has its interface."""
    routes = (x for family in ("-4", "-6") for x in _query(family, "route", "show", "default"))
    return {
        x["gateway"] + (f"%{x['dev']}" if x["gateway"].startswith("fe80:") else "")
        for x in routes
        if "gateway" in x
    }


def list_other_hosts(client: str) -> set[str]:
    """Return the other members' addresses on all links, and `client` unless it is this node."""
    conf = read_corosync_conf()
    members = (x for node in (conf.nodes if conf else ()) for x in node.addresses)
    return {client, *members} - {"", "127.0.0.1", "::1", *list_current_addresses()}


def select_responding(addresses: Collection[str]) -> set[str]:
    """Return the hosts that answer a ping or, behind a firewall, its neighbour solicitation."""
    with ThreadPoolExecutor(32) as pool:
        return {x for x, is_up in zip(addresses, pool.map(_responds, addresses)) if is_up}


def _responds(address: str) -> bool:
    target = ("to", address.partition("%")[0])
    run(["ip", "neighbour", "flush", *target], check=False)
    if run(["ping", "-n", "-c", "1", "-w", "2", address], check=False).status == 0:
        return True
    return bool(_query("neighbour", "show", *target, "nud", "reachable"))


def _query(*words: str) -> list[dict[str, Any]]:
    return [each for each in json.loads(run(["ip", "-json", *words]).stdout or "[]") if each]
