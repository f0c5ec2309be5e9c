"""Reads the members, this node, and Ceph's monitors and disks."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from ipaddress import ip_network
from typing import Any

from agent.cluster.names import local_node_name
from agent.cluster.network.links import read_local_addresses
from agent.cluster.pacemaker import corosync_conf, crm_mon
from agent.cluster.pacemaker.cib import Cib
from agent.core.errors import OperatorRequiredError, SlipwayError, TransientError
from agent.core.host import read_ram_bytes
from agent.node import ceph as node_ceph
from agent.node import ceph_packages
from agent.storage.ceph.client import Ceph
from agent.storage.ceph.model import (
    REVISION,
    STATUS_HINT,
    CephNode,
    Members,
    Monitor,
    Osd,
    PlacementGroup,
)


def read_members() -> Members:
    """Read the members and the records. Raises SlipwayError outside a running cluster."""
    links = {
        node.name: tuple(node.addresses) for node in corosync_conf.require_corosync_conf().nodes
    }
    view = crm_mon.parse_status(crm_mon.read_status_xml())
    return Members(local_node_name(), links, frozenset(view.online), Cib().texts())


def find_own_address(members: Members, network: str) -> str:
    """Return this node's address for Ceph. Raises OperatorRequiredError if it has none."""
    links = members.links[members.own]
    if not network:
        return links[0]
    own = [x.ip for link in read_local_addresses().values() for x in link]
    found = [str(address) for address in own if address in ip_network(network)]
    if not found:
        raise OperatorRequiredError(
            f"{members.own} has no address in the network {network}",
            hint="Give one of its interfaces a static address in that network.",
        )
    # A virtual IP address may be in the same network, and must never be chosen.
    known = members.list_addresses(members.own)
    return min(found, key=lambda address: address not in known)


def _find_own_addresses(members: Members, network: object) -> tuple[str, tuple[str, ...]]:
    """Return the address that this node uses, and CephNode.other_addresses."""
    settings, published = members.settings, members.nodes.get(members.own)
    has_moved = members.own in settings.moved
    address = find_own_address(members, settings.network if has_moved else str(network or ""))
    known = {*(published.addresses if published and members.cluster else ())}
    if settings.network:
        known.add(find_own_address(members, settings.network))
    return address, tuple(sorted(known - {address}))


def describe_own_node(members: Members, config: node_ceph.CephConfig) -> CephNode:
    """Return what this node publishes. Raises OperatorRequiredError."""
    cluster, memory = members.cluster, read_ram_bytes()
    address, other = _find_own_addresses(members, cluster.network if cluster else config.network)
    if not ceph_packages.is_installed():
        return CephNode(address=address, other_addresses=other, revision=REVISION)
    return CephNode(
        address=address,
        other_addresses=other,
        revision=REVISION,
        is_server=True,
        memory=round(memory / node_ceph.GIB),
        disks=tuple(map(str, config.disks)),
        reserved_bytes=node_ceph.plan_memory(memory, len(config.disks)).reserved,
    )


def read_monitors(ceph: Ceph) -> list[Monitor]:
    """Read the monitors that Ceph knows."""
    found = ceph.ask("quorum_status")
    return [
        Monitor(
            name=each["name"],
            address=parse_host(each["public_addr"]),
            in_quorum=each["name"] in found["quorum_names"],
        )
        for each in found["monmap"]["mons"]
    ]


def parse_host(address: str) -> str:
    """Return the host of one of Ceph's addresses, such as "[2001:db8::1]:3300/0"."""
    return address.rpartition(":")[0].strip("[]")


def read_osds(ceph: Ceph) -> list[Osd]:
    """Read the disks from the monitors alone, and therefore without their sizes."""
    tree = ceph.ask("osd tree")["nodes"]
    hosts = (each for each in tree if each["type"] == "host")
    classes = {each["id"]: each.get("device_class", "") for each in tree}
    nodes = {child: host["name"] for host in hosts for child in host["children"]}
    return [
        Osd(
            id=each["osd"],
            uuid=each["uuid"],
            node=nodes.get(each["osd"], ""),
            is_up=bool(each["up"]),
            is_in=bool(each["in"]),
            has_run=each["up_from"] > 0,
            device_class=classes.get(each["osd"], ""),
            address=parse_host(each["public_addr"]) if each["up_from"] else "",
        )
        for each in ceph.ask("osd dump")["osds"]
    ]


def read_osds_with_sizes(ceph: Ceph) -> list[Osd]:
    """Read the disks with their devices, and with their sizes if a manager responds."""
    details: dict[int, dict[str, Any]] = {
        each["id"]: {"device": each.get("devices", "")} for each in ceph.ask("osd metadata")
    }
    with suppress(SlipwayError):
        if ceph.ask("mgr stat")["available"]:
            for each in ceph.ask("osd df")["nodes"]:
                sizes = {"size_bytes": each["kb"] << 10, "used_bytes": each["kb_used"] << 10}
                details.setdefault(each["id"], {}).update(sizes)
            for each in ceph.ask("osd perf")["osdstats"].get("osd_perf_infos", ()):
                latency = round(each["perf_stats"]["commit_latency_ms"])
                details.setdefault(each["id"], {})["latency_ms"] = latency
    return [each.model_copy(update=details.get(each.id)) for each in read_osds(ceph)]


def read_memory_targets(ceph: Ceph, osds: Iterable[Osd]) -> dict[str, int]:
    """Read the RAM of each node's OSDs, as that of one of them."""
    names = {each.node: each.name for each in osds if each.node}
    found = {x: ceph.read("config get", who=y, key="osd_memory_target") for x, y in names.items()}
    return {node: int(text) for node, text in found.items()}


def read_version(ceph: Ceph) -> str:
    """Read the version of the monitor that answers."""
    return str(ceph.ask("version")["version"]).removeprefix("ceph version ").split()[0]


def read_placement_groups(ceph: Ceph) -> list[PlacementGroup]:
    """Read all placement groups. Raises SlipwayError unless a manager knows them."""
    found = ceph.ask("pg ls") if ceph.ask("mgr stat")["available"] else None
    if not (found and found.get("pg_ready")):
        raise TransientError("no manager of Ceph knows the state of the data", hint=STATUS_HINT)
    return [
        PlacementGroup(
            state=each["state"],
            acting=each["acting"],
            unfound=each.get("stat_sum", {}).get("num_objects_unfound", 0),
        )
        for each in found.get("pg_stats", ())
    ]


def read_blocked_addresses(ceph: Ceph) -> set[str]:
    """Return the addresses on the blocklist. Ceph's own entries for single clients are omitted."""
    ranges: Mapping[str, str] = ceph.ask("osd dump")["range_blocklist"]
    return {parse_host(each.removeprefix("cidr:")) for each in ranges}
