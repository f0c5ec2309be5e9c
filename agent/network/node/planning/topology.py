"""Resolve how the bonds, VLANs and bridges of [network] are stacked on the server's NICs."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from agent.network.node.planning.model import NetworkPlanError
from agent.network.node.planning.nic_selection import (
    Nic,
    find_nic_by_name,
    format_nic_list,
    select_bond_or_bridge_ports,
)
from agent.network.node.tables.links import (
    TAGGED_VLANS,
    Bond,
    Bridge,
    InterfaceMatch,
    InterfaceSelector,
    LinkTable,
    Vlan,
    parse_vlan_ids,
)

# The kernel's limit for stacked interfaces (MAX_NEST_DEV in include/linux/netdevice.h).
MAX_STACK_DEPTH = 8
ETHERNET_MTU = 1500


@dataclass(frozen=True)
class NetworkTopology:
    """The stacking of the node's interfaces. All mappings are keyed by interface name.

    Attributes:
        links: The bonds, VLANs and bridges.
        lower: The ports of a bond or bridge, or the parent of a VLAN.
        nics: The NICs in use.
    """

    links: Mapping[str, LinkTable]
    lower: Mapping[str, tuple[str, ...]]
    nics: Mapping[str, Nic]

    def upper(self, name: str) -> tuple[LinkTable, ...]:
        """Return the interfaces that have this one as a port or parent."""
        return tuple(link for link in self.links.values() if name in self.lower[link.name])

    def controller(self, name: str) -> Bond | Bridge | None:
        """The bond or bridge that the link is a port of."""
        return next((link for link in self.upper(name) if isinstance(link, (Bond, Bridge))), None)

    def find_ovs_bridge(self, name: str) -> str:
        """Return the Open vSwitch bridge that the interface is, is below or is a VLAN of, or ""."""
        link = self.links.get(name)
        if isinstance(link, Bridge):
            return name if link.kind == "openvswitch" else ""
        if isinstance(link, Vlan):
            is_on_bridge = isinstance(self.links.get(link.interface), Bridge)
            return self.find_ovs_bridge(link.interface) if is_on_bridge else ""
        controller = self.controller(name)
        return self.find_ovs_bridge(controller.name) if controller else ""

    def nics_below(self, name: str) -> list[Nic]:
        """Return the NICs that carry the interface. The first provides its MAC address."""
        if name in self.nics:
            return [self.nics[name]]
        return [nic for lower in self.lower[name] for nic in self.nics_below(lower)]

    def links_below(self, name: str) -> list[LinkTable]:
        """The link and the bonds, VLANs and bridges that carry it, from the top down."""
        if name not in self.links:
            return []
        below = (link for lower in self.lower[name] for link in self.links_below(lower))
        return [self.links[name], *below]

    def tags(self, name: str, nic: str) -> tuple[int, ...]:
        """The VLAN tags that the link's frames have when they leave through this NIC."""
        path = [x for x in self.links_below(name) if self.nics[nic] in self.nics_below(x.name)]
        return tuple(link.id for link in path if isinstance(link, Vlan))

    def port_vlans(self, bridge: Bridge) -> frozenset[int]:
        """The tagged VLANs that the bridge registers on its ports; none without VLAN filtering."""
        if not bridge.vlan_aware:
            return frozenset()
        own = {link.id for link in self.upper(bridge.name) if isinstance(link, Vlan)}
        listed_ids = parse_vlan_ids(bridge.vlans) if bridge.vlans else frozenset(TAGGED_VLANS)
        return listed_ids | own.intersection(TAGGED_VLANS)

    def mtu(self, name: str) -> int | None:
        """The MTU for the link's profile in bytes; None where the kernel gives it 1500 anyway.

        Linux passes the MTU of a link on to the bridges and VLANs on it, and that of a bond to its
        ports. The profile states the result, and stops jumbo frames where no key asks for them.
        """
        controller = self.controller(name)
        if isinstance(controller, Bond):
            return self.mtu(controller.name)
        if required := self._required_mtu(name):
            return required
        if isinstance(self.links.get(name), Bond):
            return None
        inherited = {self.mtu(lower) or ETHERNET_MTU for lower in self.lower.get(name, ())}
        return min(*inherited, ETHERNET_MTU) if inherited - {ETHERNET_MTU} else None

    def mtu_above(self, name: str) -> int:
        """Return the largest MTU that an interface on top of this one requires, or 0."""
        return max((self._required_mtu(upper.name) for upper in self.upper(name)), default=0)

    def _required_mtu(self, name: str) -> int:
        """The MTU of the answer file, else the jumbo frames of the links above, else 0."""
        link = self.links.get(name)
        needed = self.mtu_above(name)
        return (link.mtu if link else 0) or (needed if needed > ETHERNET_MTU else 0)


def build_topology(links: Iterable[LinkTable], nics: Sequence[Nic]) -> NetworkTopology:
    """Resolve the ports and parents of all interfaces.

    Raises:
        NetworkPlanError: A name or match selects nothing, or the interfaces cannot be stacked.
    """
    by_name = {link.name: link for link in links}
    for nic in nics:
        if nic.name in by_name:
            raise NetworkPlanError(
                f"{nic.name} is the name of both a NIC and a bond, VLAN or bridge"
            )
    lower = {
        link.name: tuple(
            name
            for choice in _choices(link)
            for name in _resolve_choice(choice, link, by_name, nics)
        )
        for link in by_name.values()
    }
    in_use = {name for names in lower.values() for name in names}
    topology = NetworkTopology(
        by_name, lower, {nic.name: nic for nic in nics if nic.name in in_use}
    )
    for name in by_name:
        _check_cycle(topology, name, ())
    for name in (*by_name, *topology.nics):
        _check_port(topology, name)
    for link in by_name.values():
        _check_link(topology, link)
    return topology


def _choices(link: LinkTable) -> tuple[InterfaceSelector, ...]:
    match link:
        case Bond():
            return link.interfaces
        case Bridge():
            return link.ports
        case Vlan():
            return (link.interface,)
    return ()


def _resolve_choice(
    choice: InterfaceSelector, link: LinkTable, links: Mapping[str, LinkTable], nics: Sequence[Nic]
) -> list[str]:
    if isinstance(choice, InterfaceMatch):
        found = select_bond_or_bridge_ports(nics, choice)
        if not found:
            raise NetworkPlanError(
                f"no NIC matches a port of {link.name}", hint=format_nic_list(nics)
            )
        return [nic.name for nic in found]
    if choice in links:
        return [choice]
    nic = find_nic_by_name(nics, choice)
    if nic is None:
        raise NetworkPlanError(f"there is no {choice} for {link.name}", hint=format_nic_list(nics))
    return [nic.name]


def _check_cycle(topology: NetworkTopology, name: str, path: tuple[str, ...]) -> None:
    if len(path) > MAX_STACK_DEPTH:
        raise NetworkPlanError(f"{path[0]} is stacked on more than {MAX_STACK_DEPTH} interfaces")
    if name in path:
        raise NetworkPlanError(f"interfaces are stacked in a cycle: {' on '.join((*path, name))}")
    for lower in topology.lower.get(name, ()):
        _check_cycle(topology, lower, (*path, name))


def _check_port(topology: NetworkTopology, name: str) -> None:
    users = [
        link.name
        for link in topology.links.values()
        for lower in topology.lower[link.name]
        if lower == name and not isinstance(link, Vlan)
    ]
    if len(users) > 1:
        raise NetworkPlanError(f"{name} cannot be a port twice: of {' and of '.join(users)}")
    link = topology.links.get(name)
    if not users or link is None:
        return
    if isinstance(link, Bridge) or isinstance(topology.links[users[0]], Bond):
        raise NetworkPlanError(f"{name} cannot be a port of {users[0]}")
    if link.cidr or link.dhcp or link.routes:
        raise NetworkPlanError(
            f"{name} is a port of {users[0]} and cannot have addresses or routes",
            hint=f"give them to {users[0]}",
        )


def _check_link(topology: NetworkTopology, link: LinkTable) -> None:
    if isinstance(link, Bridge):
        for nic in topology.nics_below(link.name):
            if not nic.bridgeable:
                raise NetworkPlanError(
                    f"{nic} cannot be a port of the bridge {link.name}: "
                    "Linux bridges Ethernet only",
                    hint="choose a NIC that is neither InfiniBand nor Wi-Fi",
                )
    needed = topology.mtu_above(link.name)
    if link.mtu and needed > link.mtu:
        raise NetworkPlanError(
            f"{link.name} has MTU {link.mtu}, but an interface on top of it has {needed}"
        )
    if isinstance(link, Bond) and link.primary and link.primary not in topology.lower[link.name]:
        raise NetworkPlanError(f"{link.primary} is not one of the NICs of {link.name}")
