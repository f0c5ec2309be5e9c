"""Check and group the disks for a RAID level."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from agent.core.errors import SlipwayError
from installer.answers.disks import MINIMUM_DISKS
from installer.inventory.model import Disk

# The disks of a mirror may differ in size by the first disk's size divided by this number.
SIZE_TOLERANCE_DIVISOR = 10


def check_disk_count(level: str, disks: Sequence[Disk], where: str) -> None:
    """Raise SlipwayError unless there are enough disks for the level."""
    needed = MINIMUM_DISKS[level]
    if len(disks) < needed:
        raise SlipwayError(
            f"{level} needs at least {needed} disks, and {len(disks)} "
            f"{'is' if len(disks) == 1 else 'are'} selected",
            where=where,
            hint=", ".join(disk.path for disk in disks) or None,
        )


def check_even_disk_count(disks: Sequence[Disk], where: str) -> None:
    """Raise SlipwayError unless the disks can be grouped in pairs."""
    if len(disks) % 2:
        raise SlipwayError(
            f"raid10 needs an even number of disks, and {len(disks)} are selected",
            where=where,
            hint=", ".join(disk.path for disk in disks),
        )


def check_similar_sizes(disks: Sequence[Disk], where: str) -> None:
    """Raise SlipwayError unless all disks are about as large as the first."""
    first = disks[0]
    for disk in disks[1:]:
        if abs(first.size_bytes - disk.size_bytes) * SIZE_TOLERANCE_DIVISOR > first.size_bytes:
            raise SlipwayError(
                f"{first.path} and {disk.path} differ by more than "
                f"{100 // SIZE_TOLERANCE_DIVISOR} % in size",
                where=where,
                hint="Disks that mirror each other must be of about the same size.",
            )


def pair_disks(disks: Sequence[Disk]) -> Iterator[tuple[Disk, Disk]]:
    """The mirrors of a raid10, in the order of the disks."""
    return zip(disks[::2], disks[1::2], strict=True)


def split_into_vdevs(disks: Sequence[Disk], width: int, where: str) -> list[Sequence[Disk]]:
    """Split the disks into groups of this width. Raises SlipwayError if any are left over."""
    if len(disks) % width:
        raise SlipwayError(
            f"{len(disks)} disks do not divide into vdevs of {width}",
            where=where,
            hint="Change zfs.vdev-width, or limit the number of disks with select.count.",
        )
    return [disks[start : start + width] for start in range(0, len(disks), width)]
