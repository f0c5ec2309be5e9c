"""Plan the Open vSwitch settings: the bridges of that kind, with their bonds and VLANs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import get_args

from agent.network.node.planning.model import NetworkPlanError
from agent.network.node.planning.topology import NetworkTopology
from agent.network.node.tables.links import Bond, Bridge, LinkTable, Vlan
from agent.node.ovs import model

# The keys of a bond that Open vSwitch has no equivalent for.
LINUX_BOND_KEYS = ("miimon", "ad_select", "min_links", "xmit_hash_policy")


def check_ovs_links(links: Sequence[LinkTable]) -> None:
    """Raise NetworkPlanError for bonds and VLANs that do not fit their bridge's kind."""
    bridges = [x for x in links if isinstance(x, Bridge) and x.kind == "openvswitch"]
    owners = {port: x.name for x in bridges for port in x.ports if isinstance(port, str)}
    for link in links:
        if isinstance(link, Bond) and link.name in owners:
            _check_bond(link, owners[link.name])
        elif isinstance(link, Bond) and link.mode == "balance-slb":
            raise NetworkPlanError(
                f"{link.name} has the mode balance-slb, which only Open vSwitch has",
                hint='make it a port of a bridge with kind = "openvswitch"',
            )
        elif link.name in owners:
            raise NetworkPlanError(
                f"{link.name} cannot be a port of the Open vSwitch bridge {owners[link.name]}",
                hint="its ports are NICs and bonds; put VLANs on the bridge",
            )


def _check_bond(bond: Bond, bridge: str) -> None:
    modes = get_args(model.BondMode)
    if bond.mode not in modes:
        raise NetworkPlanError(
            f"{bond.name} is a port of {bridge}, and Open vSwitch has no mode {bond.mode}",
            hint=f"choose one of {', '.join(modes)}",
        )
    for key in LINUX_BOND_KEYS:
        if getattr(bond, key) != Bond.model_fields[key].default:
            raise NetworkPlanError(
                f"{bond.name} is a port of {bridge}, and Open vSwitch has no option "
                f"{key.replace('_', '-')}",
                hint="remove the key",
            )


def plan_ovs(topology: NetworkTopology) -> model.OvsConfig | None:
    """Return the node's settings, or None if it has no such bridge. Raises NetworkPlanError."""
    links = list(topology.links.values())
    check_ovs_links(links)
    for link in links:
        _check_stacking(topology, link)
    own = [link for link in links if topology.find_ovs_bridge(link.name)]
    if not own:
        return None
    return model.OvsConfig(
        bridges=tuple(
            model.Bridge(name=x.name, ports=topology.lower[x.name], mtu=topology.mtu(x.name))
            for x in own
            if isinstance(x, Bridge)
        ),
        bonds=tuple(_plan_bond(topology, x) for x in own if isinstance(x, Bond)),
        vlans=tuple(
            model.Vlan(name=x.name, id=x.id, interface=x.interface, mtu=x.mtu)
            for x in own
            if isinstance(x, Vlan)
        ),
        macs={
            name: nic.hardware.mac.lower()
            for name, nic in topology.nics.items()
            if topology.find_ovs_bridge(name)
        },
    )


def _check_stacking(topology: NetworkTopology, link: LinkTable) -> None:
    """Linux interfaces cannot be stacked on Open vSwitch's, which appear or work differently."""
    for lower in topology.lower[link.name]:
        bridge = topology.find_ovs_bridge(lower)
        if bridge and bridge != topology.find_ovs_bridge(link.name):
            raise NetworkPlanError(
                f"{link.name} cannot be on {lower}, which belongs to the Open vSwitch bridge "
                f"{bridge}",
                hint=f'a VLAN needs interface = "{bridge}"; to give it the node\'s address, name '
                "it in management-interface",
            )


def _plan_bond(topology: NetworkTopology, bond: Bond) -> model.Bond:
    keys = {"name", "mode", "primary", "lacp_rate", "updelay", "downdelay", "mtu"}
    values = bond.model_dump(by_alias=True, include=keys)
    return model.Bond.model_validate(values | {"interfaces": topology.lower[bond.name]})
