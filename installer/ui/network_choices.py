"""Convert between the network page's settings and the [network] table. Pure."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

Table = dict[str, Any]
BOND_NAME, DEFAULT_BOND_MODE = "bond0", "active-backup"
PAGE_MANAGED_KEYS = ("source", "cidr", "gateway", "dns", "interface", "filter", "bonds", "vlans")


@dataclass(frozen=True)
class NetworkChoices:
    """The settings on the network page.

    Attributes:
        source: The answer file's network.source.
        nics: The selected NICs.
        mode: The bond mode, or "" for no bond.
        vlan: The management network's VLAN tag as typed, or "" for none.
    """

    source: str = "from-answer"
    nics: tuple[str, ...] = ()
    mode: str = ""
    vlan: str = ""
    cidr: tuple[str, ...] = ()
    gateway: tuple[str, ...] = ()
    dns: tuple[str, ...] = ()


def from_table(table: Table) -> NetworkChoices:
    """Convert a [network] table to the page's settings."""
    bond = next(iter(table.get("bonds") or ()), None)
    vlan = next(iter(table.get("vlans") or ()), None)
    interface = table.get("interface")
    if bond:
        nics = tuple(x for x in bond.get("interfaces", ()) if isinstance(x, str))
    else:
        carrier = vlan.get("interface") if vlan else interface
        nics = (carrier,) if isinstance(carrier, str) else ()
    return NetworkChoices(
        source=table.get("source", "from-answer"),
        nics=nics,
        mode=bond.get("mode", DEFAULT_BOND_MODE) if bond else "",
        vlan=str(vlan.get("id", "")) if vlan else "",
        cidr=_as_tuple(table.get("cidr")),
        gateway=_as_tuple(table.get("gateway")),
        dns=_as_tuple(table.get("dns")),
    )


def to_table(choices: NetworkChoices, kept: Table) -> Table:
    """Convert the settings to a [network] table, preserving unrelated keys of `kept`."""
    table = {key: value for key, value in kept.items() if key not in PAGE_MANAGED_KEYS}
    table["source"] = choices.source
    if choices.source == "from-answer":
        table |= {
            "cidr": list(choices.cidr),
            "gateway": list(choices.gateway),
            "dns": list(choices.dns),
        }
    carrier = choices.nics[0] if choices.nics else ""
    if choices.mode:
        bond = {"name": BOND_NAME, "mode": choices.mode, "interfaces": list(choices.nics)}
        table["bonds"], carrier = [bond], BOND_NAME
    if choices.vlan and carrier:
        vlan = int(choices.vlan) if choices.vlan.isdigit() else choices.vlan
        # Interface names are limited to 15 characters.
        name = f"vlan{choices.vlan}"[:15]
        table["vlans"], carrier = [{"name": name, "id": vlan, "interface": carrier}], name
    return table | ({"interface": carrier} if carrier else {})


def _as_tuple(value: object) -> tuple[str, ...]:
    if isinstance(value, str):
        return (value,)
    return tuple(map(str, value)) if isinstance(value, (list, tuple)) else ()
