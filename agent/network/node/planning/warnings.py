"""Warnings about links that can be created as planned but may not work as intended."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from agent.network.node.planning.hardware import DhcpLease
from agent.network.node.planning.topology import ETHERNET_MTU, NetworkTopology
from agent.network.node.tables.links import Bond, Bridge

# The size of the NIC's VLAN table, by driver. The NIC drops the VLANs that do not fit.
VLAN_TABLE_SIZES = {"mlx4_en": 128, "mlx4_core": 128, "mlx5_core": 512}


def collect_link_warnings(topology: NetworkTopology, management: str) -> Iterator[str]:
    """Yield warnings about carrier, jumbo frames and VLAN tables. `management` is a name."""
    nics = topology.nics_below(management)
    if nics and all(nic.hardware.link_up is False for nic in nics):
        names = ", ".join(nic.hardware.name for nic in nics)
        yield f"the node will not be reachable: there is no link on {names}"
    mtu = topology.mtu(management) or ETHERNET_MTU
    if mtu > ETHERNET_MTU and not topology.links[management].mtu:
        yield (
            f"the management interface {management} gets MTU {mtu} because a VLAN on it needs "
            "that: put the VLAN on the bond or NIC instead, or set network.mtu to confirm"
        )
    for bridge in topology.links.values():
        if isinstance(bridge, Bridge):
            yield from _vlan_table_warnings(topology, bridge)


def collect_lease_warnings(
    topology: NetworkTopology, management: str, kept: Sequence[DhcpLease]
) -> Iterator[str]:
    """Warnings about leases that were obtained in another way than the node will connect."""
    if not kept:
        return
    lease, first = kept[0], topology.nics_below(management)[0].hardware
    if lease.interface != first.name and not lease.bond_ports:
        yield (
            f"{lease.address} was leased to {lease.interface}, but {management} takes the MAC "
            f"address of {first.name}: reserve the address for {first.mac.lower()}"
        )
    modes = [x.mode for x in topology.links_below(management) if isinstance(x, Bond)]
    if lease.bond_mode == "802.3ad" and lease.bond_mode not in modes:
        yield (
            f"the installer uses an LACP bond, but {management} is not on one: add it to "
            "network.bonds if the switch requires LACP"
        )


def _vlan_table_warnings(topology: NetworkTopology, bridge: Bridge) -> Iterator[str]:
    count = len(topology.port_vlans(bridge))
    for nic in topology.nics_below(bridge.name):
        size = VLAN_TABLE_SIZES.get(nic.hardware.driver)
        if size and count >= size:
            yield (
                f"{bridge.name} registers {count} VLANs on {nic.name} ({nic.hardware.driver}), "
                f"whose table has about {size} entries, so some VLANs will be dropped: "
                "list the ones in use in the bridge's vlans"
            )
