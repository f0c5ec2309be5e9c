"""Match the live system's DHCP leases to the node's interfaces."""

from __future__ import annotations

from collections.abc import Sequence

from agent.network.node.planning.addressing import NoLeaseError, NoVlanLeaseError
from agent.network.node.planning.hardware import DhcpLease
from agent.network.node.planning.model import NetworkPlanError
from agent.network.node.planning.topology import NetworkTopology
from agent.network.node.tables.links import Bond, Vlan


def find_link_leases(
    topology: NetworkTopology, name: str, offered: Sequence[DhcpLease]
) -> list[DhcpLease]:
    """Return the leases in the interface's VLAN, first those of the NIC whose MAC it takes."""
    return [
        lease
        for nic in topology.nics_below(name)
        for lease in offered
        if lease.interface == nic.hardware.name
        and topology.tags(name, nic.name) == ((lease.vlan,) if lease.vlan else ())
    ]


def keep_first_nic_leases(leases: Sequence[DhcpLease]) -> list[DhcpLease]:
    """Return the first NIC's leases. The DHCP server later reassigns the other addresses."""
    return [lease for lease in leases if lease.interface == leases[0].interface]


def format_lacp_hint(topology: NetworkTopology, name: str) -> str | None:
    """Explain why connected NICs may get no lease, if the interface is on an LACP bond."""
    for bond in topology.links_below(name):
        if isinstance(bond, Bond) and bond.mode == "802.3ad":
            nics = ",".join(nic.hardware.name for nic in topology.nics_below(bond.name))
            return (
                "a switch that requires LACP passes no traffic for single NICs: boot the installer "
                f"with bond={bond.name}:{nics}:mode=802.3ad, or enable LACP fallback on the switch"
            )
    return None


def missing_lease_error(topology: NetworkTopology, name: str) -> NetworkPlanError:
    """The error for `from-dhcp` on a link without a lease."""
    lacp = format_lacp_hint(topology, name)
    for vlan in topology.links_below(name):
        if isinstance(vlan, Vlan):
            (lower,) = topology.lower[vlan.name]
            nics = topology.nics_below(lower)
            single = len(nics) == 1 and not lacp
            parent = nics[0].hardware.name if single else lower
            return NoVlanLeaseError(name, f"vlan=vlan{vlan.id}:{parent}", lacp)
    names = ", ".join(nic.hardware.name for nic in topology.nics_below(name))
    return NoLeaseError(names or "any NIC", lacp)
