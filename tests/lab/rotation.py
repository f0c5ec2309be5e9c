"""Which part of the matrix a commit's CI runs: by its hash, so always the same.

Each run installs `ALWAYS` in one firmware, and makes the disks of another layout in the other.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cache

from agent.core.process import run
from image.tryout.layouts import LAYOUTS
from image.tryout.spec import FirmwareName
from tests.lab.cells import FIRMWARE
from tests.places import TOP

ALWAYS = "lvm-ext4"
CELLS = [(layout, firmware) for layout in LAYOUTS if layout != ALWAYS for firmware in FIRMWARE]


@dataclass(frozen=True)
class Part:
    """A layout in one firmware."""

    layout: str
    firmware: FirmwareName

    def __str__(self) -> str:
        return f"{self.layout} in {self.firmware}"

    @property
    def other_firmware(self) -> FirmwareName:
        """The firmware in which this run installs `ALWAYS`."""
        return "bios" if self.firmware == "uefi" else "uefi"


def part_for(commit: str) -> Part:
    """The part for a commit. commit: its hash, in hexadecimal digits."""
    return Part(*CELLS[int(commit, 16) % len(CELLS)])


@cache
def part_of_this_commit() -> Part:
    """The part for the commit that is checked out."""
    # The checkout may belong to another user than the one who tests.
    git = ["git", "-c", "safe.directory=*", "-C", str(TOP)]
    return part_for(run([*git, "rev-parse", "HEAD"]).stdout)
