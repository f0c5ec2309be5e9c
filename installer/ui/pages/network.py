"""The network page: FQDN, NICs with their link state, bond, VLAN and IP addresses."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import get_args

from agent.network.node.planning.hardware import NetworkInterface
from agent.network.node.tables.links import BondMode
from installer.inventory.model import Inventory
from installer.session.defaults import network_table_from_lease
from installer.ui.i18n import _
from installer.ui.network_choices import DEFAULT_BOND_MODE, NetworkChoices, from_table, to_table
from installer.ui.page import (
    Button,
    Effects,
    Field,
    MultiChoice,
    Option,
    Page,
    SingleChoice,
    TextField,
)
from installer.ui.pages.hardware import format_link_state
from installer.ui.view import PageContext, normalize_list, split_on_commas_and_spaces


def network_page(view: PageContext) -> Page:
    table = view.at("network") or {}
    choices = from_table(table)

    def change(**values: object) -> Effects:
        changed = replace(choices, **values)  # type: ignore[arg-type]
        return (view.set(("network",), to_table(changed, table)),)

    return Page(
        "network",
        _("Hostname and network"),
        help=_(
            "The node's IP address is assigned to the bridge vmbr0, which guests can also use. "
            "Selecting several interfaces creates a bond: active-backup works with any switch, and "
            "802.3ad requires LACP on the switch. A VLAN tag puts the IP address on a tagged VLAN. "
            "Separate multiple IP addresses, gateways or DNS servers with commas. IPv6 is "
            "supported. Link states update live, so you can plug in a cable to identify an "
            "interface."
        ),
        fields=tuple(_fields(view, choices, change)),
        blocked=view.problem("global", "fqdn") or _blocked(view, choices),
    )


def _fields(
    view: PageContext, choices: NetworkChoices, change: Callable[..., Effects]
) -> Iterator[Field]:
    yield TextField(
        "fqdn",
        _("Hostname (FQDN)"),
        view.text_at("global", "fqdn"),
        lambda text: (view.set(("global", "fqdn"), text.strip()),),
        view.problem("global", "fqdn"),
    )
    yield MultiChoice(
        "nics",
        _("Network interfaces"),
        choices.nics,
        tuple(_option(nic, view.inventory) for nic in _nics(view)),
        lambda values: change(nics=values, mode=_mode(values, choices.mode)),
        view.problem("network", "interface") or view.problem("network", "bonds"),
    )
    if choices.mode:
        # This page creates Linux bridges, and only Open vSwitch has balance-slb.
        modes = tuple(mode for mode in get_args(BondMode) if mode != "balance-slb")
        yield _choice("mode", _("Bond mode"), choices.mode, modes, change)
    yield TextField(
        "vlan",
        _("VLAN tag (optional)"),
        choices.vlan,
        lambda text: change(vlan=text.strip()),
        view.problem("network", "vlans"),
    )
    yield SingleChoice(
        "source",
        _("IP configuration"),
        choices.source,
        (
            Option("from-answer", _("static")),
            Option("from-dhcp", _("static, from the current DHCP lease")),
            Option("dhcp", _("DHCP at every boot")),
        ),
        lambda value: change(source=value),
    )
    if choices.source == "from-answer":
        yield from _address_fields(view, choices, change)


def _address_fields(
    view: PageContext, choices: NetworkChoices, change: Callable[..., Effects]
) -> Iterator[Field]:
    offered = [x for x in (view.inventory.leases if view.inventory else ()) if x.gateway]
    for lease in offered[:1]:
        proposed = from_table(network_table_from_lease(lease))
        if proposed != replace(choices, nics=proposed.nics):
            label = _("Use the DHCP lease: {address}").format(address=lease.address)
            command = view.set(("network",), network_table_from_lease(lease))
            yield Button("offer", label, (command,))
    labels = {
        "cidr": _("IP address (CIDR)"),
        "gateway": _("Gateway"),
        "dns": _("DNS servers"),
    }
    for name, label in labels.items():
        yield _addresses(name, label, view, choices, change)


def _addresses(
    name: str,
    label: str,
    view: PageContext,
    choices: NetworkChoices,
    change: Callable[..., Effects],
) -> TextField:
    return TextField(
        name,
        label,
        ", ".join(getattr(choices, name)),
        lambda text: change(**{name: tuple(split_on_commas_and_spaces(text))}),
        view.problem("network", name),
        normal=normalize_list,
    )


def _choice(
    name: str, label: str, value: str, values: tuple[str, ...], change: Callable[..., Effects]
) -> SingleChoice:
    options = tuple(Option(x, x) for x in values)
    return SingleChoice(name, label, value, options, lambda chosen: change(**{name: chosen}))


def _mode(nics: tuple[str, ...], mode: str) -> str:
    return (mode or DEFAULT_BOND_MODE) if len(nics) > 1 else ""


def _nics(view: PageContext) -> tuple[NetworkInterface, ...]:
    return view.inventory.interfaces if view.inventory else ()


def _option(nic: NetworkInterface, inventory: Inventory | None) -> Option:
    lease = next(
        (x.address for x in (inventory.leases if inventory else ()) if x.interface == nic.name), ""
    )
    offered = f", DHCP {lease}" if lease else ""
    return Option(nic.name, f"{nic.name}  {nic.mac}  {format_link_state(nic)}{offered}")


def _blocked(view: PageContext, choices: NetworkChoices) -> str:
    if not choices.nics:
        return _("select a network interface")
    if choices.source == "from-answer" and not choices.cidr:
        return _("enter an IP address, such as 192.0.2.10/24")
    return view.problem("network")
