"""The guest networks as a section of the cluster's configuration."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from ipaddress import AddressValueError, IPv4Address, IPv4Network

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.configuration import Section, read_local_section
from agent.core.errors import ErrorCode, SlipwayError
from agent.network.guest_networks.apply import apply_networks
from agent.network.guest_networks.model import GuestNetwork, GuestNetworks, check_networks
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
