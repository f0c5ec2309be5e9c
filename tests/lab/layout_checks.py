"""What is checked on an installed disk layout."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from image.tryout.layouts import LAYOUTS, REDUNDANT_LAYOUTS
from image.tryout.spec import FirmwareName
from tests.lab.cells import (
    FIRMWARE,
    Cell,
    a_new_disk_carries_it,
    a_new_disk_takes_over,
    becomes_ready,
    starts_without,
)

Check = Callable[[Cell], None]


def checks(layout: str, firmware: FirmwareName) -> dict[str, Check]:
    """What is tested of a layout in one firmware, by name.

    The firmwares take turns in losing the disks, and begin with another one in the next layout.
    The loss of the first disk is part of `replaced`, after which the node is healthy; so the start
    with all disks is left to the other firmware.
    """
    if layout not in REDUNDANT_LAYOUTS:
        return {"ready": becomes_ready}
    turn = REDUNDANT_LAYOUTS.index(layout) + FIRMWARE.index(firmware)
    found: dict[str, Check] = {"ready": becomes_ready} if turn % len(FIRMWARE) else {}
    for number, disk in enumerate(LAYOUTS[layout].disks):
        if (turn + number) % len(FIRMWARE):
            continue
        if number == 0:
            found["replaced"] = a_new_disk_carries_it
        else:
            found[f"without-{disk}"] = partial(starts_without, pulled=disk)
    if layout.endswith("raid1") and "replaced" not in found:
        found["taken-over"] = a_new_disk_takes_over
    return found
