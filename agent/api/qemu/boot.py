"""The keys `boot` and `bootdisk`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress

from agent.api.errors import ApiError
from agent.api.parameters import split_words
from agent.api.properties import parse_properties
from agent.guest_model.drives import SLOT
from agent.guests.vm.configuration import VmSettings

# The older form of the order has a letter for each kind of device.
LETTERS = {"c": "disk", "d": "cdrom", "n": "network"}


def list_kinds(settings: VmSettings) -> dict[str, str]:
    """Return the kind of each drive and NIC."""
    kinds: dict[str, str] = {slot: drive.kind for slot, drive in settings.drives.items()}
    return kinds | dict.fromkeys(settings.nics, "network")


def parse_boot(text: str, disk: str, kinds: Mapping[str, str]) -> tuple[str, ...]:
    """Return the order of those devices that the VM has. Raises ValueError or ApiError."""
    values = parse_properties("boot", text, implied="legacy", allowed=("order",))
    order = list(split_words(values.get("order", "")))
    if not all(re.fullmatch(f"{SLOT}|net[0-9]{{1,2}}", name) for name in order):
        raise ValueError("the order can have only drives and NICs, as in order=scsi0;net0")
    for letter in "" if "order" in values else values.get("legacy", "cdn" if disk else ""):
        if letter not in LETTERS:
            raise ValueError("use order=DEVICE;DEVICE, or the letters c, d and n")
        names = sorted(name for name, kind in kinds.items() if kind == LETTERS[letter])
        order += [disk] if letter == "c" and disk else names
    return tuple(name for name in dict.fromkeys(order) if name in kinds)


def find_valid_spellings(settings: VmSettings, spellings: Mapping[str, str]) -> dict[str, str]:
    """Return the client's `boot` and `bootdisk`, if they describe the VM."""
    texts = {key: spellings[key] for key in ("boot", "bootdisk") if key in spellings}
    with suppress(ApiError, ValueError):
        order = parse_boot(texts.get("boot", ""), texts.get("bootdisk", ""), list_kinds(settings))
        if order == settings.boot_order or (not order and settings.hardware.boot):
            return texts
    return {}


def format_boot(settings: VmSettings, spellings: Mapping[str, str]) -> dict[str, str]:
    """Return the keys for the VM's boot order."""
    actual = {"boot": f"order={';'.join(settings.boot_order)}"} if settings.boot_order else {}
    return actual | find_valid_spellings(settings, spellings)
