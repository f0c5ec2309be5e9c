"""Network cards without a link, below bridges and bonds: nobody misses a card that has no use."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from agent.health.model import Health, Uplink
from agent.node.cards import has_link

ROOT = Path("/")
# The partner of a bond whose switch does not speak LACP.
NO_PARTNER = "00:00:00:00:00:00"
# The bit of an LACP port's state that says that it sends traffic.
DISTRIBUTING = 0x20


def read(_before: Health, _now: float, root: Path = ROOT) -> tuple[Uplink, ...]:
    """Every bridge and bond with network cards."""
    found: dict[Path, list[Path]] = {}
    for card in sorted((root / "sys/class/net").iterdir()):
        # Only what is made of hardware has a device.
        if (card / "device").exists() and (card / "master").exists():
            found.setdefault((card / "master").resolve(), []).append(card)
    return tuple(_uplink(master, cards) for master, cards in found.items())


def _uplink(master: Path, cards: Sequence[Path]) -> Uplink:
    # With ARP monitoring, a bond also takes a port down that has a carrier.
    up = [x for x in cards if has_link(x) and _value(x / "bonding_slave/mii_status") != "down"]
    lacp = _value(master / "bonding/mode").startswith("802.3ad")
    return Uplink(
        name=master.name,
        up=tuple(card.name for card in up),
        down=tuple(card.name for card in cards if card not in up),
        unaggregated=tuple(card.name for card in up if lacp and not _is_aggregated(card, master)),
    )


def _is_aggregated(card: Path, bond: Path) -> bool:
    port = card / "bonding_slave"
    state = _value(port / "ad_actor_oper_port_state")
    return (
        _value(port / "ad_aggregator_id") == _value(bond / "bonding/ad_aggregator")
        and _value(bond / "bonding/ad_partner_mac") != NO_PARTNER
        and (not state.isdecimal() or bool(int(state) & DISTRIBUTING))
    )


def _value(path: Path) -> str:
    """Empty for an attribute that this kind of link does not have."""
    try:
        return path.read_text().strip()
    except OSError:
        return ""
