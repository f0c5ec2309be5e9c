"""The guest networks as a section of the cluster's configuration."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from ipaddress import AddressValueError, IPv4Address, IPv4Network

from pydantic import ValidationError

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.configuration import Section, change_section, read_local_section
from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.vlan_tags import name_tag_network
from agent.network.guest_networks.apply import apply_networks, hides_ceph_port
from agent.network.guest_networks.links import read_links
from agent.network.guest_networks.model import GuestNetwork, GuestNetworks, check_networks
from agent.network.guest_networks.plan import find_obstacle, has_uplink
from agent.network.guest_networks.ports import reattach_ports
from agent.network.guest_networks.usage import check_networks_kept, read_connections
from agent.node.stack import find_missing_role

Networks = Mapping[str, GuestNetwork]


def merge_networks(cluster: Networks, own: Networks, node: str) -> Networks:
    """Add a joining node's networks, limited to that node. In a conflict the cluster's stay."""
    merged = dict(cluster)
    for name, network in own.items():
        known = merged.get(name)
        if not network.is_on(node) or (known and known.is_on(node)):
            continue
        added = network.model_copy(update={"nodes": (*(known.nodes if known else ()), node)})
        if known is None or known == added.model_copy(update={"nodes": known.nodes}):
            with suppress(ValueError):
                merged = dict(check_networks({**merged, name: added}))
    return merged


def _check_members_reachable(name: str, subnet: IPv4Network) -> None:
    """A node would send the traffic for a member behind a router into the NAT network."""
    cluster = corosync_conf.read_corosync_conf()
    for member in cluster.nodes if cluster else ():
        for address in member.addresses:
            # NAT networks have no IPv6.
            with suppress(AddressValueError):
                if IPv4Address(address) in subnet:
                    raise SlipwayError(
                        f"the subnet of the network {name} contains {address}, "
                        f"the address of the member {member.name}",
                        hint="Choose another subnet.",
                        code=ErrorCode.CONFLICT,
                    )


def _check(old: Networks, new: Networks) -> None:
    for name, network in new.items():
        if network.nat and network != old.get(name):
            _check_members_reachable(name, network.nat.network)
        for each in set(network.forwards).difference(old[name].forwards if name in old else ()):
            if each.purpose:
                message = f"the nodes need port {each.source} for {each.purpose}"
                raise SlipwayError(message, code=ErrorCode.INVALID, field="port")
    if any(name not in new or new[name].nodes != network.nodes for name, network in old.items()):
        check_networks_kept(old, new, read_connections(local_node_name()))


def _apply(networks: Networks, node: str) -> list[str]:
    """A node that cannot run guests needs none of their networks."""
    return [] if find_missing_role("network") else apply_networks(lambda: networks, node)


SECTION: Section[Networks] = Section(
    name="guest-networks",
    type=GuestNetworks,
    default={},
    apply=_apply,
    check=_check,
    take_over=lambda networks, node: merge_networks(networks, read_local_section(SECTION), node),
)


def ensure_tag_network(bridge: str, vlan: int, *, dry_run: bool) -> str:
    """Create a tag's network unless it exists. Returns its name, or "" if that is invalid."""
    name = name_tag_network(bridge, vlan)
    try:
        new = SECTION.adapter.validate_python({name: {"vlan": vlan, "bridge": bridge}})
    except ValidationError:
        return ""
    change_section(
        SECTION, lambda old: {**new, **old}, dry_run=dry_run, summary=f"add VLAN {vlan} on {bridge}"
    )
    return name


def reconcile_ports() -> list[str]:
    """Connect guests and VLAN networks to their bridges again. Raises SlipwayError."""
    own, links, networks = local_node_name(), read_links(), read_local_section(SECTION)
    vlans = ((name, x) for name, x in networks.items() if x.bridge in links)
    is_cut = any(
        x.is_on(own) and not find_obstacle(name, x, links) and not has_uplink(name, x, links)
        for name, x in vlans
    )
    is_due = is_cut or hides_ceph_port(networks)
    problems = apply_networks(lambda: read_local_section(SECTION), own) if is_due else []
    reattach_ports()
    return problems
