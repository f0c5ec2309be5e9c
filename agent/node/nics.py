"""Physical NICs: those below a bridge or bond, and the adoption of a replaced NIC's profile.

NetworkManager's profiles match a NIC by its MAC address, because its name can change when other
hardware changes. A replacement NIC therefore has no profile, and the bridge loses its port. The
node records the slot of each profile's NIC. When that NIC is missing, the NIC in the same slot gets
the profile.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from pydantic import TypeAdapter

from agent.core.command_plan import Command, command
from agent.core.files import write_atomically
from agent.core.model import Model
from agent.core.process import run
from agent.node.ovs import query as ovs
from agent.node.ovs.model import DATAPATH

SYS = Path("/sys/class/net")
PATH = Path("/var/lib/slipway/cards.json")


class NicSlot(Model):
    """The recorded slot of a profile's NIC. `mac` is the NIC's permanent MAC address."""

    place: str
    mac: str


SLOTS_ADAPTER = TypeAdapter(dict[str, NicSlot])


@dataclass(frozen=True)
class PhysicalNic:
    """A NIC that is present. `profile` is the UUID of its active profile, or empty."""

    name: str
    slot: NicSlot
    profile: str = ""


@dataclass(frozen=True)
class NicProfileReassignment:
    """The assignment of a missing NIC's profile to the NIC that replaced it."""

    profile: str
    card: PhysicalNic

    def __str__(self) -> str:
        return f"{self.card.name} is in the slot of a missing NIC, and takes over its configuration"

    @property
    def commands(self) -> tuple[Command, ...]:
        """The nmcli commands that reassign the profile and activate it."""
        address = ("802-3-ethernet.mac-address", self.card.slot.mac)
        return (
            command(
                *("nmcli", "connection", "modify", self.profile),
                *("connection.interface-name", "", *address),
            ),
            command("nmcli", "connection", "up", self.profile),
        )


def list_lower_nics(link: str, sys: Path = SYS) -> frozenset[str]:
    """Return the physical NICs below an interface; a physical NIC returns itself."""
    if (sys / link / "device").exists():
        return frozenset([link])
    lower = [path.name.removeprefix("lower_") for path in (sys / link).glob("lower_*")]
    # The kernel does not know which Open vSwitch bridge a NIC belongs to.
    if not lower and (sys / DATAPATH).exists():
        return frozenset(
            x for x in ovs.list_bridge_interfaces(link) if (sys / x / "device").exists()
        )
    return frozenset(card for name in lower for card in list_lower_nics(name, sys))


def has_connected_nic(link: str, sys: Path = SYS) -> bool:
    """Return whether any NIC below the interface has a carrier."""
    return any(has_link(sys / card) for card in list_lower_nics(link, sys))


def plan_profile_reassignments(
    known: Mapping[str, NicSlot], cards: Sequence[PhysicalNic]
) -> tuple[NicProfileReassignment, ...]:
    """Match missing NICs with unconfigured NICs in the same slots. `known` is keyed by profile."""
    there = {card.slot.mac for card in cards}
    free = {card.slot.place: card for card in cards if not card.profile}
    return tuple(
        NicProfileReassignment(profile, free[slot.place])
        for profile, slot in sorted(known.items())
        if slot.mac not in there and slot.place in free
    )


def read_pending_reassignments() -> tuple[NicProfileReassignment, ...]:
    """Return the profiles that must be reassigned now. Raises CommandFailed."""
    found = plan_profile_reassignments(_remembered(), list_nics()) if PATH.exists() else ()
    # An administrator may have deleted a recorded profile.
    argv = ["nmcli", "--terse", "--fields", "UUID", "connection", "show"]
    there = run(argv).stdout.split() if found else ()
    return tuple(each for each in found if each.profile in there)


def record_slots() -> None:
    """Record the slot of each active profile's NIC. Raises CommandFailed, OSError."""
    now = {card.profile: card.slot for card in list_nics() if card.profile}
    known = _remembered() if PATH.exists() else {}
    if known | now != known:
        write_atomically(PATH, SLOTS_ADAPTER.dump_json(known | now, indent=2).decode())


def list_nics(sys: Path = SYS) -> tuple[PhysicalNic, ...]:
    """Return this node's physical NICs. Raises CommandFailed."""
    argv = ["nmcli", "--terse", "--fields", "DEVICE,UUID", "connection", "show", "--active"]
    rows = (line.partition(":") for line in run(argv).stdout.splitlines())
    profiles = {name: profile for name, _, profile in rows}
    return tuple(_cards(json.loads(run(["ip", "-j", "link"]).stdout), profiles, sys))


def _cards(
    links: Sequence[Mapping[str, str]], profiles: Mapping[str, str], sys: Path
) -> Iterator[PhysicalNic]:
    for link in links:
        name = link["ifname"]
        if (sys / name / "device").exists():
            asked = ["udevadm", "info", "--query=property", "--property=ID_PATH", "--value"]
            path = run([*asked, f"--path={sys / name}"]).stdout.strip()
            # The ports of a multi-port NIC have the same path.
            place = f"{path} {(sys / name / 'dev_port').read_text().strip()}"
            # A port of a bond shows the bond's address as its own.
            mac = link.get("permaddr") or link["address"]
            yield PhysicalNic(name, NicSlot(place=place, mac=mac), profiles.get(name, ""))


def _remembered() -> dict[str, NicSlot]:
    return SLOTS_ADAPTER.validate_json(PATH.read_text())


def has_link(card: Path) -> bool:
    """Return whether a NIC has a carrier. `card` is its directory in /sys."""
    try:
        return (card / "carrier").read_text().strip() == "1"
    except OSError:
        # The kernel reports no carrier state for an interface that is down.
        return False
