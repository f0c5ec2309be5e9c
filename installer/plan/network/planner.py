"""Plan NIC names and profiles from [network] and the server's NICs and leases."""

from __future__ import annotations

from collections.abc import Sequence

from pydantic_core import PydanticCustomError

from installer.answers.addresses import check_fqdn
from installer.answers.links import Bridge, InterfaceMatch, Link
from installer.answers.network import (
    FqdnFromDhcp,
    Network,
    NetworkDhcp,
    NetworkFromAnswer,
    NetworkFromDhcp,
)
from installer.inventory.model import Inventory, Lease
from installer.inventory.network import is_link_local
from installer.plan.network.addressing import (
    Addresses,
    NoLease,
    addressing,
    lease_interfaces,
    lease_ntp_servers,
    link_addresses,
    management_addresses,
    unusual,
)
from installer.plan.network.interfaces import (
    Nic,
    best_linked,
    candidates,
    listed,
    matching,
    name_nics,
    properties_of,
    unknown_macs,
    with_properties,
)
from installer.plan.network.leases import lacp_hint, leases_below, leases_to_keep, missing_lease
from installer.plan.network.model import NamePin, NetworkError, NetworkPlan
from installer.plan.network.profiles import make_profiles
from installer.plan.network.topology import Topology, check_bridge, stack
from installer.plan.network.warnings import lease_warnings, link_warnings


def plan_network(
    network: Network, fqdn_setting: str | FqdnFromDhcp, inventory: Inventory
) -> NetworkPlan:
    """Plan the management NIC, the node's FQDN, its addresses and all interfaces.

    Raises:
        NoLease: The source is DHCP, but no DHCP server responded.
        NetworkError: Any other part of [network] cannot be applied.
    """
    nics = name_nics(inventory.interfaces, network.interface_name_pinning)
    offered = [lease for lease in inventory.leases if not is_link_local(lease.address)]
    topology = stack(_all_links(network, nics, offered), nics)
    name = network.management_interface
    link_leases = leases_below(topology, name, offered)
    leases = leases_to_keep(link_leases)
    if network.source == "from-dhcp" and not leases:
        raise missing_lease(topology, name)
    fqdn = _fqdn(fqdn_setting, link_leases, None if link_leases else lacp_hint(topology, name))

    search = network.search or (fqdn.partition(".")[2],)
    management = management_addresses(network, leases, search)
    by_link = {link.name: link_addresses(link) for link in network.links}
    by_link[name] = management
    _check_addresses(by_link)
    dynamic = isinstance(network, NetworkDhcp)
    known = (*management.interfaces, *(lease_interfaces(leases) if dynamic else ()))
    return NetworkPlan(
        fqdn=fqdn,
        management_interface=name,
        management_nics=tuple(nic.name for nic in topology.nics_below(name)),
        addresses=tuple(map(str, known)),
        dynamic=dynamic,
        ntp_servers=lease_ntp_servers(leases) if network.source == "from-dhcp" else (),
        profiles=make_profiles(
            topology, fqdn, {key: addressing(link) for key, link in by_link.items()}
        ),
        dhcp4_links=tuple(
            key
            for key, link in by_link.items()
            if addressing(link)[0].method == "auto"
            and any(":" not in x.address for x in leases_below(topology, key, offered))
        ),
        pins=tuple(NamePin(mac=n.hardware.mac.lower(), name=n.name) for n in nics if n.pinned),
        warnings=(
            *(
                f"interface-name-pinning names {mac}, which no NIC of this server has"
                for mac in unknown_macs(nics, network.interface_name_pinning)
            ),
            *link_warnings(topology, name),
            *lease_warnings(topology, name, leases if network.source == "from-dhcp" else ()),
            *unusual(management),
        ),
        summary=_summary(fqdn, name, topology, management),
    )


def check_network(network: Network) -> None:
    """Raise NetworkError for addresses and interfaces that are invalid on every server."""
    by_link = {link.name: link_addresses(link) for link in network.links}
    if not isinstance(network, NetworkFromDhcp):
        by_link[network.management_interface] = management_addresses(network, (), ())
    _check_addresses(by_link)
    for link in by_link.values():
        addressing(link)
    for bridge in network.bridges:
        check_bridge(bridge)


def _all_links(network: Network, nics: Sequence[Nic], leases: Sequence[Lease]) -> tuple[Link, ...]:
    """Return the answer file's interfaces, plus the management bridge unless it is defined."""
    name = network.management_interface
    if any(link.name == name for link in network.links):
        changed = {"mtu": network.mtu} if network.mtu else {}
        return tuple(x.model_copy(update=changed) if x.name == name else x for x in network.links)
    port = _management_port(network, nics, leases)
    return (Bridge(name=name, ports=(port,), mtu=network.mtu), *network.links)


def _management_port(network: Network, nics: Sequence[Nic], leases: Sequence[Lease]) -> str:
    if isinstance(network.interface, str):
        return network.interface
    if network.interface is None and network.filter is None:
        return _default_nic(network, nics, leases).name
    if isinstance(network.interface, InterfaceMatch):
        found = candidates(matching(nics, network.interface), network.interface.globs)
        if len(found) > 1:
            raise NetworkError(
                "interface matches several NICs, and one is wanted", hint=listed(found)
            )
    else:
        properties = network.filter or {}
        found = candidates(with_properties(nics, properties), properties.values())
    if not found:
        raise _no_match(network, nics)
    # If the source is DHCP, prefer a NIC that has a lease.
    usable = [nic for nic in found if _leases([nic], leases)]
    return best_linked(usable if usable and network.source == "from-dhcp" else found).name


def _no_match(network: Network, nics: Sequence[Nic]) -> NetworkError:
    match = network.interface
    udev = match.udev if isinstance(match, InterfaceMatch) else network.filter or {}
    compared = f"\n  {properties_of(nics, udev)}" if udev and nics else ""
    key = "filter" if network.filter else "interface"
    return NetworkError(f"no NIC matches {key}", hint=listed(nics) + compared)


def _default_nic(network: Network, nics: Sequence[Nic], leases: Sequence[Lease]) -> Nic:
    """Return the management NIC if the answer file names none and the choice is unambiguous."""
    eligible = candidates(nics)
    if not isinstance(network, NetworkFromAnswer):
        leased = [nic for nic in eligible if _leases([nic], leases)]
        with_gateway = [n for n in leased if any(x.gateway for x in _leases([n], leases))]
        if leased:
            return (with_gateway or leased)[0]
    if network.source == "from-dhcp":
        if tagged := next((lease for lease in leases if lease.vlan), None):
            raise NetworkError(
                f"the installer's lease is in VLAN {tagged.vlan}, but the management interface "
                "is untagged",
                hint="add the VLAN to network.vlans, and name it in network.interface",
            )
        raise NoLease("any NIC")
    up = [nic for nic in eligible if nic.hardware.link_up]
    for group in (eligible, up):
        if len(group) == 1:
            return group[0]
    raise NetworkError(
        "the management NIC cannot be selected automatically",
        hint=f"set network.interface or network.filter; {listed(nics)}",
    )


def _leases(nics: Sequence[Nic], leases: Sequence[Lease]) -> list[Lease]:
    """The leases that these NICs have in untagged networks."""
    names = {nic.hardware.name for nic in nics}
    return [lease for lease in leases if lease.interface in names and not lease.vlan]


def _fqdn(setting: str | FqdnFromDhcp, leases: Sequence[Lease], lacp: str | None) -> str:
    """Return the node's FQDN. `lacp` is the hint for an LACP bond that has no lease."""
    if isinstance(setting, str):
        return setting
    if lacp:
        raise NetworkError(
            "no DHCP server answered, so the node has no host name",
            hint=f"{lacp}; or set global.fqdn",
        )
    lease = next((lease for lease in leases if lease.hostname), None)
    if lease is None:
        raise NetworkError(
            "the DHCP server gave no host name (option 12)",
            hint="set global.fqdn, or a host name for this server in the DHCP server",
        )
    host, _, rest = lease.hostname.rstrip(".").partition(".")
    # The lease may name several domains, as search lists do.
    domain = setting.domain or next(iter(lease.domain.split()), "") or rest
    if not domain:
        raise NetworkError(
            "the DHCP server gave a host name and no domain", hint="set global.fqdn.domain"
        )
    try:
        return check_fqdn(f"{host}.{domain}")
    except PydanticCustomError as error:
        raise NetworkError(
            f"the DHCP server gave the name {host}.{domain!r}; expected {error}"
        ) from error


def _check_addresses(by_link: dict[str, Addresses]) -> None:
    owners: dict[object, str] = {}
    for name, link in by_link.items():
        for interface in link.interfaces:
            if interface.ip in owners:
                raise NetworkError(
                    f"{interface.ip} is given twice, to {owners[interface.ip]} and to {name}"
                )
            owners[interface.ip] = name


def _summary(fqdn: str, name: str, topology: Topology, management: Addresses) -> str:
    nics = ", ".join(nic.name for nic in topology.nics_below(name)) or "no NIC"
    addresses = [str(interface) for interface in management.interfaces]
    words = (*addresses, *(("DHCP",) if management.automatic else ()))
    return f"{fqdn}: {', '.join(words)} on {name} ({nics})"
