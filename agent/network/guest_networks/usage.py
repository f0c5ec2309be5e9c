"""Finds the guests that are connected to a network, on all members."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass

from agent.cluster import local_daemons
from agent.cluster.pacemaker.cib import Cib
from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.document import InvalidDefinitionError
from agent.network.guest_networks.model import GuestNetwork
from agent.network.guest_networks.needs import list_network_needs
from agent.ownership import query as definitions
from agent.ownership.keys import definition_copy_path, format_guest_key, parse_claims


@dataclass(frozen=True, order=True)
class Connection:
    """The guest with this key is on `node`, and has a NIC on the bridge `network`."""

    network: str
    key: str
    node: str
    vlan: int = 0


def read_connections(own: str) -> list[Connection]:
    """Return the connections of all guests, running or not. Raises CommandFailed."""
    found: set[Connection] = set()
    for key, node, text in _read_guests(own):
        # One guest's damaged definition must not block the changes of all networks.
        with suppress(InvalidDefinitionError):
            needs = list_network_needs(key, text)
            found.update(Connection(x.name, key, node, x.vlan) for x in needs if not x.is_libvirt)
    return sorted(found)


def _read_guests(own: str) -> Iterator[tuple[str, str, str]]:
    """Yield each guest's key, node and definition."""
    local = definitions.read_local_definitions()
    if local_daemons.is_cluster_configured():
        managed = definitions.list_ha_guests()
        for key, claim in parse_claims(Cib().texts()).items():
            copy = definition_copy_path(key)
            if (claim.node != own or key in managed) and copy.exists():
                local.pop(key, None)
                yield key, claim.node, copy.read_text()
    yield from ((key, own, text) for key, text in local.items())


def check_networks_kept(
    old: Mapping[str, GuestNetwork],
    new: Mapping[str, GuestNetwork],
    connections: Iterable[Connection],
) -> None:
    """Raise SlipwayError if a change takes a network from the node of a guest that uses it."""

    def has(networks: Mapping[str, GuestNetwork], each: Connection) -> bool:
        return each.network in networks and networks[each.network].is_on(each.node)

    if lost := [each for each in connections if has(old, each) and not has(new, each)]:
        name = lost[0].network
        guests = (f"{format_guest_key(x.key)} on {x.node}" for x in lost if x.network == name)
        raise SlipwayError(
            f"the network {name} is in use by {', '.join(guests)}",
            hint="Connect these guests to another network first, with `slipway vm nic set` or "
            "`slipway container nic set`.",
            code=ErrorCode.CONFLICT,
        )
