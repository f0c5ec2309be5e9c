"""Plan NIC names and profiles from [network] and the server's NICs and leases."""

from __future__ import annotations

from collections.abc import Sequence

from pydantic_core import PydanticCustomError

from agent.network.node.planning.addressing import (
    LinkAddressing,
    NoLeaseError,
    build_ip_configs,
    collect_address_warnings,
    parse_lease_addresses,
    parse_lease_ntp_servers,
    plan_link_addresses,
    plan_management_addresses,
)
from agent.network.node.planning.hardware import DhcpLease, Hardware, is_link_local
from agent.network.node.planning.leases import (
    find_link_leases,
    format_lacp_hint,
    keep_first_nic_leases,
    missing_lease_error,
)
from agent.network.node.planning.model import NetworkPlan, NetworkPlanError, PinnedNicName
from agent.network.node.planning.nic_selection import (
    Nic,
    assign_nic_names,
    filter_by_match,
    filter_by_udev,
    filter_management_candidates,
    find_pinned_macs_without_nic,
    format_nic_list,
    format_nic_properties,
    list_default_candidates,
    pick_nic_by_link_state,
)
from agent.network.node.planning.ovs import check_ovs_links, plan_ovs
from agent.network.node.planning.profiles import make_profiles
from agent.network.node.planning.topology import NetworkTopology, build_topology
from agent.network.node.planning.unlock import plan_unlock_network
from agent.network.node.planning.warnings import collect_lease_warnings, collect_link_warnings
from agent.network.node.tables.addresses import check_fqdn
from agent.network.node.tables.links import Bridge, InterfaceMatch, LinkTable
from agent.network.node.tables.network import (
    AnyNetworkTable,
    FqdnFromDhcp,
    NetworkDhcp,
    NetworkFromAnswer,
    NetworkFromDhcp,
)


def plan_network(
    network: AnyNetworkTable, fqdn_setting: str | FqdnFromDhcp, inventory: Hardware
) -> NetworkPlan:
    """Plan the management NIC, the node's FQDN, its addresses and all interfaces.

    Raises:
        NoLeaseError: The source is DHCP, but no DHCP server responded.
        NetworkPlanError: Any other part of [network] cannot be applied.
    """
    nics = assign_nic_names(inventory.interfaces, network.interface_name_pinning)
    offered = [lease for lease in inventory.leases if not is_link_local(lease.address)]
    topology = build_topology(_all_links(network, nics, offered), nics)
    ovs = plan_ovs(topology)
    name = network.management_interface
    link_leases = find_link_leases(topology, name, offered)
    leases = keep_first_nic_leases(link_leases)
    if network.source == "from-dhcp" and not leases:
        raise missing_lease_error(topology, name)
    fqdn = _fqdn(
        fqdn_setting, link_leases, None if link_leases else format_lacp_hint(topology, name)
    )

    search = network.search or (fqdn.partition(".")[2],)
    management = plan_management_addresses(network, leases, search)
    by_link = {link.name: plan_link_addresses(link) for link in network.links}
    by_link[name] = management
    check_unique_addresses(by_link)
    dynamic = isinstance(network, NetworkDhcp)
    known = (*management.interfaces, *(parse_lease_addresses(leases) if dynamic else ()))
    return NetworkPlan(
        fqdn=fqdn,
        management_interface=name,
        management_nics=tuple(nic.name for nic in topology.nics_below(name)),
        addresses=tuple(map(str, known)),
        dynamic=dynamic,
        ntp_servers=parse_lease_ntp_servers(leases) if network.source == "from-dhcp" else (),
        profiles=make_profiles(
            topology, fqdn, {key: build_ip_configs(link) for key, link in by_link.items()}
        ),
        ovs=ovs,
        unlock_parameters=tuple(plan_unlock_network(topology, name, management)),
        dhcp4_links=tuple(
            key
            for key, link in by_link.items()
            if build_ip_configs(link)[0].method == "auto"
            and any(":" not in x.address for x in find_link_leases(topology, key, offered))
        ),
        pins=tuple(
            PinnedNicName(mac=n.hardware.mac.lower(), name=n.name) for n in nics if n.pinned
        ),
        warnings=(
            *(
                f"interface-name-pinning names {mac}, which no NIC of this server has"
                for mac in find_pinned_macs_without_nic(nics, network.interface_name_pinning)
            ),
            *collect_link_warnings(topology, name),
            *collect_lease_warnings(
                topology, name, leases if network.source == "from-dhcp" else ()
            ),
            *collect_address_warnings(management),
        ),
        summary=_summary(fqdn, name, topology, management),
    )


def check_network(network: AnyNetworkTable) -> None:
    """Raise NetworkPlanError for addresses and interfaces that are invalid on every server."""
    by_link = {link.name: plan_link_addresses(link) for link in network.links}
    if not isinstance(network, NetworkFromDhcp):
        by_link[network.management_interface] = plan_management_addresses(network, (), ())
    check_unique_addresses(by_link)
    for link in by_link.values():
        build_ip_configs(link)
    check_ovs_links(network.links)


def _all_links(
    network: AnyNetworkTable, nics: Sequence[Nic], leases: Sequence[DhcpLease]
) -> tuple[LinkTable, ...]:
    """Return the answer file's interfaces, plus the management bridge unless it is defined."""
    name = network.management_interface
    if any(link.name == name for link in network.links):
        changed = {"mtu": network.mtu} if network.mtu else {}
        return tuple(x.model_copy(update=changed) if x.name == name else x for x in network.links)
    port = _management_port(network, nics, leases)
    return (Bridge(name=name, ports=(port,), mtu=network.mtu), *network.links)


def _management_port(
    network: AnyNetworkTable, nics: Sequence[Nic], leases: Sequence[DhcpLease]
) -> str:
    if isinstance(network.interface, str):
        return network.interface
    if network.interface is None and network.filter is None:
        return _default_nic(network, nics, leases).name
    if isinstance(network.interface, InterfaceMatch):
        found = filter_management_candidates(
            filter_by_match(nics, network.interface), network.interface.globs
        )
        if len(found) > 1:
            raise NetworkPlanError(
                "interface matches several NICs, and one is wanted", hint=format_nic_list(found)
            )
    else:
        properties = network.filter or {}
        found = filter_management_candidates(filter_by_udev(nics, properties), properties.values())
    if not found:
        raise _no_match(network, nics)
    # If the source is DHCP, prefer a NIC that has a lease.
    usable = [nic for nic in found if _leases([nic], leases)]
    return pick_nic_by_link_state(
        usable if usable and network.source == "from-dhcp" else found
    ).name


def _no_match(network: AnyNetworkTable, nics: Sequence[Nic]) -> NetworkPlanError:
    match = network.interface
    udev = match.udev if isinstance(match, InterfaceMatch) else network.filter or {}
    compared = f"\n  {format_nic_properties(nics, udev)}" if udev and nics else ""
    key = "filter" if network.filter else "interface"
    return NetworkPlanError(f"no NIC matches {key}", hint=format_nic_list(nics) + compared)


def _default_nic(network: AnyNetworkTable, nics: Sequence[Nic], leases: Sequence[DhcpLease]) -> Nic:
    """Return the management NIC if the answer file names none and the choice is unambiguous."""
    eligible = list_default_candidates(nics, leases)
    if not isinstance(network, NetworkFromAnswer):
        leased = [nic for nic in eligible if _leases([nic], leases)]
        with_gateway = [n for n in leased if any(x.gateway for x in _leases([n], leases))]
        if leased:
            return (with_gateway or leased)[0]
    if network.source == "from-dhcp":
        if tagged := next((lease for lease in leases if lease.vlan), None):
            raise NetworkPlanError(
                f"the installer's lease is in VLAN {tagged.vlan}, but the management interface "
                "is untagged",
                hint="add the VLAN to network.vlans, and name it in network.interface",
            )
        raise NoLeaseError("any NIC")
    up = [nic for nic in eligible if nic.hardware.link_up]
    for group in (eligible, up):
        if len(group) == 1:
            return group[0]
    raise NetworkPlanError(
        "the management NIC cannot be selected automatically",
        hint=f"set network.interface or network.filter; {format_nic_list(nics)}",
    )


def _leases(nics: Sequence[Nic], leases: Sequence[DhcpLease]) -> list[DhcpLease]:
    """The leases that these NICs have in untagged networks."""
    names = {nic.hardware.name for nic in nics}
    return [lease for lease in leases if lease.interface in names and not lease.vlan]


def _fqdn(setting: str | FqdnFromDhcp, leases: Sequence[DhcpLease], lacp: str | None) -> str:
    """Return the node's FQDN. `lacp` is the hint for an LACP bond that has no lease."""
    if isinstance(setting, str):
        return setting
    if lacp:
        raise NetworkPlanError(
            "no DHCP server answered, so the node has no host name",
            hint=f"{lacp}; or set global.fqdn",
        )
    lease = next((lease for lease in leases if lease.hostname), None)
    if lease is None:
        raise NetworkPlanError(
            "the DHCP server gave no host name (option 12)",
            hint="set global.fqdn, or a host name for this server in the DHCP server",
        )
    host, _, rest = lease.hostname.rstrip(".").partition(".")
    # The lease may name several domains, as search lists do.
    domain = setting.domain or next(iter(lease.domain.split()), "") or rest
    if not domain:
        raise NetworkPlanError(
            "the DHCP server gave a host name and no domain", hint="set global.fqdn.domain"
        )
    try:
        return check_fqdn(f"{host}.{domain}")
    except PydanticCustomError as error:
        raise NetworkPlanError(
            f"the DHCP server gave the name {host}.{domain!r}; expected {error}"
        ) from error


def check_unique_addresses(by_link: dict[str, LinkAddressing]) -> None:
    """Raise NetworkPlanError if two interfaces have the same address."""
    owners: dict[object, str] = {}
    for name, link in by_link.items():
        for interface in link.interfaces:
            if interface.ip in owners:
                raise NetworkPlanError(
                    f"{interface.ip} is given twice, to {owners[interface.ip]} and to {name}"
                )
            owners[interface.ip] = name


def _summary(fqdn: str, name: str, topology: NetworkTopology, management: LinkAddressing) -> str:
    nics = ", ".join(nic.name for nic in topology.nics_below(name)) or "no NIC"
    addresses = [str(interface) for interface in management.interfaces]
    words = (*addresses, *(("DHCP",) if management.automatic else ()))
    return f"{fqdn}: {', '.join(words)} on {name} ({nics})"
