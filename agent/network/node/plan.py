"""Plans a change of a node's network. Pure.

The answer file's planner makes the profiles for the old and for the new interfaces. Only their
difference is applied to the stored profiles, so that settings from Cockpit and nmcli survive.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from graphlib import TopologicalSorter

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import Model
from agent.network.node.description import NIC, Description, StoredNetwork
from agent.network.node.keyfiles import (
    CLONED_MAC,
    CONTROLLER,
    MTU,
    PARENT,
    UUID,
    Keyfile,
    format_keyfile,
    merge_keyfile,
    parse_keyfile,
)
from agent.network.node.model import Interface, Interfaces, make_tables
from agent.network.node.planning.addressing import (
    LinkAddressing,
    build_ip_configs,
    check_usable,
    collect_address_warnings,
    plan_link_addresses,
)
from agent.network.node.planning.model import NetworkPlanError
from agent.network.node.planning.nic_selection import Nic, assign_nic_names
from agent.network.node.planning.ovs import plan_ovs
from agent.network.node.planning.planner import check_unique_addresses
from agent.network.node.planning.profiles import make_profiles, render_profile
from agent.network.node.planning.topology import ETHERNET_MTU, NetworkTopology, build_topology
from agent.network.node.planning.unlock import plan_unlock_network
from agent.node.ovs.model import OvsConfig


class Side(Model):
    """A configuration, and the file of each changed interface in the order of their activation."""

    stored: StoredNetwork
    changed: dict[str, str]
    management: str
    management_settings: Interface
    unlock_parameters: tuple[str, ...]


class NetworkChange(Model):
    """The configurations before and after a change."""

    old: Side
    new: Side
    warnings: tuple[str, ...]


@dataclass(frozen=True)
class _Planned:
    interfaces: Interfaces
    management: str
    topology: NetworkTopology
    addressing: Mapping[str, LinkAddressing]


def plan_change(
    stored: StoredNetwork, found: Description, wanted: Interfaces, management: str, salt: str
) -> NetworkChange:
    """Plan to replace the interfaces. `salt` makes new UUIDs unique. Raises SlipwayError."""
    try:
        nics = assign_nic_names(
            [x for x in found.nics.values() if x.name in found.interfaces], None
        )
        old = _plan(found.interfaces, nics, management)
        new = _plan(wanted, nics, _choose_management(found.interfaces, wanted, management))
        _check_change(old, new)
        before, after = (_render(each, salt) for each in (old, new))
        switch = plan_ovs(new.topology) or OvsConfig()
        is_same_switch = switch == (plan_ovs(old.topology) or OvsConfig())
    except NetworkPlanError as error:
        raise SlipwayError(error.message, hint=error.hint, code=ErrorCode.INVALID) from None
    owned = {x: file for x, file in found.files.items() if x in before or x in after}
    profiles = {name: parse_keyfile(stored.files[file]) for name, file in owned.items()}
    uuids = {(before | after)[name][UUID]: each[UUID] for name, each in profiles.items()}
    for each in (*before.values(), *after.values()):
        each |= {x: uuids[each[x]] for x in (UUID, CONTROLLER, PARENT) if each.get(x) in uuids}
    removed = {name: file for name, file in owned.items() if name not in after}
    files = {file: text for file, text in stored.files.items() if file not in removed.values()}
    changed = {}
    for name, profile in after.items():
        if name in profiles and name in before:
            profile = _merge(name, profiles[name], before[name], profile, new.topology)
        if profile != profiles.get(name, before.get(name)):
            suffix = f"-{profile[UUID]}" if f"{name}.nmconnection" in stored.files else ""
            changed[name] = owned.get(name, f"{name}{suffix}.nmconnection")
            files[changed[name]] = format_keyfile(profile)
    result = StoredNetwork(files=files, ovs=stored.ovs if is_same_switch else switch)
    return NetworkChange(
        old=_make_side(old, stored, removed | {x: owned[x] for x in changed if x in owned}),
        new=_make_side(new, result, changed),
        warnings=tuple(x for name in changed for x in _list_warnings(new, name)),
    )


def _list_warnings(planned: _Planned, name: str) -> Iterator[str]:
    yield from collect_address_warnings(planned.addressing[name])
    if planned.interfaces[name].vlans and not planned.interfaces[name].ports:
        yield f"{name} has no ports, which would hold its VLANs; set them again with the first port"


def _choose_management(old: Interfaces, new: Interfaces, current: str) -> str:
    """The role follows the address, or else the default gateway, when the interface loses it."""
    addresses = (old.get(current, NIC).addresses or ())[:1]
    candidates = (
        *(name for name, each in new.items() if set(each.addresses or ()) & set(addresses)),
        current,
        *(name for name, each in new.items() if each.gateways),
        *(name for name, each in new.items() if each != old.get(name)),
    )
    for name in candidates:
        if name in new and (new[name].addresses or new[name].dhcp):
            return name
    if current not in old:
        return current
    raise NetworkPlanError(
        f"the management interface {current} would have no address",
        hint="Give its address to another interface in the same change.",
    )


def _plan(interfaces: Interfaces, nics: tuple[Nic, ...], management: str) -> _Planned:
    links, addressing = [], {}
    for name, each in interfaces.items():
        table, common = make_tables(name, each)
        links += [] if each.kind == "nic" else [table]
        addressing[name] = replace(
            plan_link_addresses(table), **dict(common), default_route=name == management
        )
    topology = build_topology(links, nics)
    own = {nic.name: nic for nic in nics if interfaces.get(nic.name, NIC) != NIC}
    return _Planned(
        interfaces, management, replace(topology, nics={**topology.nics, **own}), addressing
    )


def _check_change(old: _Planned, new: _Planned) -> None:
    check_unique_addresses(dict(new.addressing))
    for name, each in new.interfaces.items():
        if (controller := new.topology.controller(name)) and (each.addresses or each.dhcp):
            raise NetworkPlanError(f"{name} is a port of {controller.name}, but has addresses")
        if each.gateways and each != old.interfaces.get(name):
            check_usable(new.addressing[name])
        if name in old.topology.links and _identify(old, name) != _identify(new, name):
            raise NetworkPlanError(
                f"the kind of {name}, or its VLAN, cannot change",
                hint="Delete it, and create an interface with another name.",
            )
    for what, count in (Counter(_list_unique(new)) - Counter(_list_unique(old))).items():
        if count > 1 or what in _list_unique(old):
            raise NetworkPlanError(f"two interfaces would have {what}")


def _identify(planned: _Planned, name: str) -> tuple[object, ...]:
    each = planned.interfaces[name]
    return each.kind, bool(planned.topology.find_ovs_bridge(name)), each.vlan, each.parent


def _list_unique(planned: _Planned) -> Iterator[str]:
    for name, each in planned.interfaces.items():
        yield from (
            f"a default gateway for IPv{x.version}" for x in planned.addressing[name].gateways
        )
        yield from [f"VLAN {each.vlan} of {each.parent}"] if each.vlan else ()


def _render(planned: _Planned, salt: str) -> dict[str, Keyfile]:
    configs = {name: build_ip_configs(each) for name, each in planned.addressing.items()}
    profiles = {}
    for each in make_profiles(planned.topology, salt, configs):
        # The answer file has no table for the settings of a NIC itself.
        if each.type == "ethernet" and each.port_type != "bond":
            mtu = max(each.mtu or 0, planned.interfaces[each.id].mtu or 0)
            own = {} if each.controller else dict(zip(("ipv4", "ipv6"), configs[each.id]))
            each = each.model_copy(update={"mtu": mtu, **own})
        profiles[each.id] = parse_keyfile(render_profile(each))
    return profiles


def _merge(
    name: str, stored: Keyfile, before: Keyfile, after: Keyfile, topology: NetworkTopology
) -> Keyfile:
    # Another MAC address needs a restart of the interface, and changes its DHCP lease.
    elsewhere = {
        x.hardware.mac for x in topology.nics.values() if x not in topology.nics_below(name)
    }
    mac = stored.get(CLONED_MAC, "").lower()
    before = before | {CLONED_MAC: mac}
    after = after | ({} if mac in elsewhere else {CLONED_MAC: mac})
    # Without the key, an interface keeps the MTU that it has.
    after |= {MTU: str(ETHERNET_MTU)} if MTU in before and MTU not in after else {}
    return merge_keyfile(stored, before, after)


def _make_side(planned: _Planned, stored: StoredNetwork, changed: Mapping[str, str]) -> Side:
    order: TopologicalSorter[str] = TopologicalSorter()
    for name, each in planned.interfaces.items():
        controller = planned.topology.controller(name)
        order.add(name, *filter(None, (each.parent, controller.name if controller else "")))
    name, topology = planned.management, planned.topology
    is_known = name in topology.links or name in topology.nics
    unlock = plan_unlock_network(topology, name, planned.addressing[name]) if is_known else ()
    return Side(
        stored=stored,
        changed={x: changed[x] for x in order.static_order() if x in changed},
        management=name,
        management_settings=planned.interfaces.get(name, NIC),
        unlock_parameters=tuple(unlock),
    )
