"""Asks members for their networks before a guest may move to them."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.network.guest_networks.needs import (
    NetworkNeed,
    NodeNetworks,
    check_network_needs,
    list_network_needs,
)
from agent.network.guest_networks.operations import read_node_networks
from agent.ownership.keys import definition_copy_path
from agent.runtime.dispatch import router


def read_member_networks(nodes: Collection[str]) -> dict[str, NodeNetworks]:
    """Return the networks of the members that respond."""
    found = {}
    for node, answer in router.call_in_parallel(read_node_networks, Request(), nodes).items():
        with suppress(SlipwayError, OSError):
            found[node] = answer.result()
    return found


def read_ha_network_needs(key: str) -> tuple[NetworkNeed, ...]:
    """Return the networks in the definition from which Pacemaker starts a guest."""
    copy = definition_copy_path(key)
    return list_network_needs(key, copy.read_text()) if copy.exists() else ()


def check_networks_on_members(
    key: str, needs: Collection[NetworkNeed], nodes: Collection[str]
) -> None:
    """Raise SlipwayError if one of these members responds and lacks a network of the guest."""
    for node, networks in sorted(read_member_networks(nodes if needs else ()).items()):
        check_network_needs(key, needs, node, networks)
