"""Decides whether a guest's static addresses reach a gateway. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from ipaddress import IPv4Interface, IPv6Interface

from agent.core.field_types import Address

Interfaces = Iterable[IPv4Interface | IPv6Interface]


def can_reach_gateway(gateway: Address, addresses: Interfaces) -> bool:
    """Return whether a route can lead to the gateway. That may be an on-link route."""
    own = {each.ip for each in addresses if each.version == gateway.version}
    is_host = not (gateway.is_multicast or gateway.is_unspecified or gateway.is_loopback)
    return bool(own) and is_host and gateway not in own


def is_on_subnet(gateway: Address, addresses: Interfaces) -> bool:
    """Return whether the gateway needs no on-link route."""
    is_link_local = gateway.version == 6 and gateway.is_link_local
    return is_link_local or any(gateway in each.network for each in addresses)
