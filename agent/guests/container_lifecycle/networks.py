"""Turns the requested settings of a NIC into a NIC, after checking them against this node."""

from __future__ import annotations

import re
from dataclasses import replace

from agent.guests import networking
from agent.guests.container_lifecycle.model import NicSettings
from agent.guests.containers import model, query
from agent.guests.containers.model import ContainerError, ContainerNetwork

# The lowest bit of the first byte would make it a multicast address.
MAC_PATTERN = re.compile(r"[0-9a-f][02468ace](:[0-9a-f]{2}){5}")


def make_nic(settings: NicSettings, index: int) -> ContainerNetwork:
    """Return a new NIC. Raises SlipwayError."""
    new = ContainerNetwork("", query.generate_mac(), index=index, name=f"eth{index}")
    return change_nic(
        new, settings.model_copy(update={"bridge": settings.bridge or networking.DEFAULT_BRIDGE})
    )


def renew_nic(nic: ContainerNetwork) -> ContainerNetwork:
    """Return a clone's NIC: it has a new MAC address, and uses DHCP."""
    return replace(nic, mac=query.generate_mac(), addresses=(), gateways=())


def change_nic(nic: ContainerNetwork, settings: NicSettings) -> ContainerNetwork:
    """Return the NIC with the settings that are given. Raises SlipwayError."""
    values = settings.model_dump(include={"bridge", "vlan", "rate"}, exclude_none=True)
    nic = replace(nic, **values)
    if settings.bridge is not None:
        query.check_bridge(nic.bridge)
    if nic.vlan and values.keys() & {"bridge", "vlan"}:
        networking.check_bridge(nic.bridge, nic.vlan)
    if settings.mac is not None:
        nic = replace(nic, mac=settings.mac.lower())
        if not MAC_PATTERN.fullmatch(nic.mac) or not nic.mac.strip("0:"):
            raise ContainerError(
                f"invalid MAC address: {settings.mac!r}",
                hint="give a unicast address, such as 02:00:00:12:34:56",
            )
    if settings.addresses:
        nic = replace(nic, addresses=model.parse_addresses(settings.addresses))
    if settings.addresses or settings.gateways:
        nic = replace(nic, gateways=model.parse_gateways(settings.gateways, nic.addresses))
    return with_name_servers(nic)


def with_name_servers(nic: ContainerNetwork) -> ContainerNetwork:
    """Give a NIC with static addresses the node's DNS servers."""
    return replace(nic, name_servers=query.list_name_servers() if nic.addresses else ())
