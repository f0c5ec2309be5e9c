"""Build NetworkManager connection profiles from the interface topology."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import groupby
from uuid import NAMESPACE_DNS, uuid5

from agent.core.template import render
from agent.network.node.planning.model import ConnectionProfile, IpConfig, ProfileType
from agent.network.node.planning.nic_selection import Nic
from agent.network.node.planning.topology import NetworkTopology
from agent.network.node.tables.links import BOND_OPTION_MODES, Bond, Bridge, LinkTable, Vlan

BOND_TIMING_OPTIONS = ("miimon", "updelay", "downdelay")
PROFILE_TYPES: dict[type[LinkTable], ProfileType] = {Bond: "bond", Vlan: "vlan", Bridge: "bridge"}
# This disables even the IPv6 link-local address.
NO_ADDRESS = IpConfig(method="disabled")

IpConfigPair = tuple[IpConfig, IpConfig]


def make_profiles(
    topology: NetworkTopology, fqdn: str, addressing: Mapping[str, IpConfigPair]
) -> tuple[ConnectionProfile, ...]:
    """Return a profile for each bond, VLAN, bridge and NIC in use.

    Open vSwitch creates its own interfaces, so its bridges and VLANs get generic profiles with
    only the addresses, and its bonds and NICs get none.

    The UUIDs depend only on names, so the same answer file produces the same files.

    Args:
        addressing: The IPv4 and IPv6 settings by interface name. Other interfaces get no addresses.
    """
    ovs = {name for name in (*topology.links, *topology.nics) if topology.find_ovs_bridge(name)}
    links = (
        (
            _ovs_link(name, fqdn, addressing)
            if name in ovs
            else _link(topology, link, fqdn, addressing)
        )
        for name, link in topology.links.items()
        if not (name in ovs and isinstance(link, Bond))
    )
    nics = (_nic(topology, nic, fqdn) for name, nic in topology.nics.items() if name not in ovs)
    return (*links, *nics)


def render_profile(profile: ConnectionProfile) -> str:
    """Return a profile as NetworkManager's keyfile."""
    return render("agent/networks/profile.nmconnection", profile=profile)


def _ovs_link(name: str, fqdn: str, addressing: Mapping[str, IpConfigPair]) -> ConnectionProfile:
    ipv4, ipv6 = addressing.get(name, (NO_ADDRESS, NO_ADDRESS))
    return ConnectionProfile(
        id=name, uuid=_uuid(name, fqdn), type="generic", interface=name, ipv4=ipv4, ipv6=ipv6
    )


def _link(
    topology: NetworkTopology, link: LinkTable, fqdn: str, addressing: Mapping[str, IpConfigPair]
) -> ConnectionProfile:
    controller = topology.controller(link.name)
    ipv4, ipv6 = addressing.get(link.name, (NO_ADDRESS, NO_ADDRESS))
    return ConnectionProfile(
        id=link.name,
        uuid=_uuid(link.name, fqdn),
        type=PROFILE_TYPES[type(link)],
        interface=link.name,
        cloned_mac=_mac(topology, link),
        mtu=topology.mtu(link.name),
        controller=_uuid(controller.name, fqdn) if controller else "",
        port_type=PROFILE_TYPES[type(controller)] if controller else "",
        bond=_bond_options(link) if isinstance(link, Bond) else {},
        vlan_id=link.id if isinstance(link, Vlan) else None,
        vlan_parent=_parent(topology, link, fqdn) if isinstance(link, Vlan) else "",
        vlan_filtering=isinstance(link, Bridge) and link.vlan_aware,
        vlans=_port_vlans(topology, controller) or _received_vlans(topology, link),
        ipv4=None if controller else ipv4,
        ipv6=None if controller else ipv6,
    )


def _nic(topology: NetworkTopology, nic: Nic, fqdn: str) -> ConnectionProfile:
    controller = topology.controller(nic.name)
    by_name = _is_matched_by_name(nic)
    return ConnectionProfile(
        id=nic.name,
        uuid=_uuid(nic.name, fqdn),
        type="ethernet",
        interface=nic.name if by_name else "",
        mac="" if by_name else nic.hardware.mac.lower(),
        mtu=topology.mtu(nic.name),
        controller=_uuid(controller.name, fqdn) if controller else "",
        port_type=PROFILE_TYPES[type(controller)] if controller else "",
        vlans=_port_vlans(topology, controller),
        ipv4=None if controller else NO_ADDRESS,
        ipv6=None if controller else NO_ADDRESS,
    )


def _is_matched_by_name(nic: Nic) -> bool:
    """A unique MAC address is preferred to an unpinned name, which may change with the hardware."""
    return nic.pinned or not nic.unique_mac


def _parent(topology: NetworkTopology, vlan: Vlan, fqdn: str) -> str:
    (name,) = topology.lower[vlan.name]
    nic = topology.nics.get(name)
    return name if nic is None or _is_matched_by_name(nic) else _uuid(name, fqdn)


def _uuid(name: str, fqdn: str) -> str:
    return str(uuid5(NAMESPACE_DNS, f"{name}.{fqdn}"))


def _mac(topology: NetworkTopology, link: LinkTable) -> str:
    """Return the first NIC's MAC address. DHCP servers would not know one that udev generates."""
    nics = topology.nics_below(link.name)
    return nics[0].hardware.mac.lower() if nics and not isinstance(link, Vlan) else ""


def _port_vlans(topology: NetworkTopology, controller: LinkTable | None) -> str:
    """The VLANs of a port as a keyfile lists them: "10,20-29"."""
    ids = sorted(topology.port_vlans(controller)) if isinstance(controller, Bridge) else []
    runs = ([x for _, x in run] for _, run in groupby(enumerate(ids), lambda x: x[1] - x[0]))
    return ",".join(f"{run[0]}-{run[-1]}" if len(run) > 1 else str(run[0]) for run in runs)


def _received_vlans(topology: NetworkTopology, link: LinkTable) -> str:
    """Return the VLANs to register on a VLAN-aware bridge, which passes only those to the host."""
    if not isinstance(link, Bridge) or not link.vlan_aware:
        return ""
    ids = {upper.id for upper in topology.upper(link.name) if isinstance(upper, Vlan)}
    return ",".join(map(str, sorted(ids)))


def _bond_options(bond: Bond) -> dict[str, str]:
    values = {name: getattr(bond, name) for name in (*BOND_TIMING_OPTIONS, *BOND_OPTION_MODES)}
    options = {name: str(value) for name, value in values.items() if value is not None}
    return {"mode": bond.mode, **options}
