"""Plan the network with which the initrd of an encrypted node reaches its Tang servers."""

from __future__ import annotations

from collections.abc import Iterator

from agent.network.node.planning.addressing import LinkAddressing
from agent.network.node.planning.topology import NetworkTopology
from agent.network.node.tables.links import Bond, Vlan
from agent.node.encryption.names import (
    BOND_PARAMETER,
    DHCP,
    IP_PARAMETER,
    NICS_PARAMETER,
    VLAN_PARAMETER,
)

# The options on which a bond and its switch must agree.
BOND_OPTIONS = ("lacp_rate", "xmit_hash_policy")
# Linux lacks this mode of Open vSwitch, which needs no support from the switch.
BOND_MODE_SUBSTITUTES = {"balance-slb": "active-backup"}


def plan_unlock_network(
    topology: NetworkTopology, name: str, addressing: LinkAddressing
) -> Iterator[str]:
    """Yield the kernel parameters that rebuild the interface `name`, without its bridges.

    Of a bridge with several ports, only the first is used.
    """
    vlans: list[int] = []
    while (link := topology.links.get(name)) and not isinstance(link, Bond):
        if not topology.lower[name]:
            return
        vlans += [link.id] if isinstance(link, Vlan) else []
        name = topology.lower[name][0]
    macs = (nic.hardware.mac.lower() for nic in topology.nics_below(name))
    yield f"{NICS_PARAMETER}={','.join(macs)}"
    if isinstance(link, Bond):
        options = (f",{x}={getattr(link, x)}" for x in BOND_OPTIONS if getattr(link, x))
        mode = BOND_MODE_SUBSTITUTES.get(link.mode, link.mode)
        yield f"{BOND_PARAMETER}=mode={mode}{''.join(options)}"
    yield from (f"{VLAN_PARAMETER}={each}" for each in reversed(vlans))
    gateways = {each.version: f",{each}" for each in addressing.gateways}
    for interface in addressing.interfaces:
        yield f"{IP_PARAMETER}={interface}{gateways.pop(interface.version, '')}"
    if addressing.automatic and all(each.version == 6 for each in addressing.interfaces):
        yield f"{IP_PARAMETER}={DHCP}"
