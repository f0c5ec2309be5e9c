"""Text diagrams of the disks before and after the installation. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from agent.core.sizes import format_binary_size
from installer.plan.model import PlannedDisk
from installer.plan.storage_actions import Partition
from installer.ui.i18n import _

# The minimum width of a partition, if the line has room. It fits "BIOS 1007 KiB".
MIN_PARTITION_COLUMNS = 13


def draw_disks(disks: Sequence[PlannedDisk], width: int, *, ascii: bool) -> Iterator[str]:
    """Draw the current and the planned layout of each disk, in lines of this width."""
    for disk in disks:
        fate = _("not modified") if disk.use == "untouched" else _("ALL DATA WILL BE ERASED")
        yield f"{disk.path}  {format_binary_size(disk.size_bytes)}: {fate}"[:width]
        before = [(_content_label(disk), 1)] if disk.contents else [(_("empty"), 1)]
        yield from _row(_("now"), before, width, ascii)
        if disk.use != "untouched":
            after = [_part(part, disk.logical_sector_bytes) for part in disk.partitions]
            yield from _row(_("after"), after, width, ascii)


def _content_label(disk: PlannedDisk) -> str:
    return ", ".join(
        f'{content.kind} "{content.label}"' if content.label else content.kind
        for content in disk.contents
    )


def _part(part: Partition, sector: int) -> tuple[str, int]:
    size = (part.last_sector - part.first_sector + 1) * sector
    names = {"bios-boot": "BIOS", "esp": "EFI", "lvm": "LVM", "zfs": "ZFS", "raid": "RAID"}
    names |= {"ceph": "Ceph", "drbd": "DRBD"}
    return f"{names.get(part.type, part.type)} {format_binary_size(size)}", size


def _row(label: str, parts: Sequence[tuple[str, int]], width: int, ascii: bool) -> Iterator[str]:
    wall = "|" if ascii else "│"
    head = f"  {label:5} {wall}"
    widths = divide_width([size for _name, size in parts], width - len(head) - len(parts))
    cells = [f"{name[:cell]:{cell}}" for (name, _size), cell in zip(parts, widths, strict=True)]
    yield head + wall.join(cells) + wall


def divide_width(sizes: Sequence[int], width: int) -> list[int]:
    """Divide the width in proportion to the sizes, keeping every part readable."""
    minimum = min(MIN_PARTITION_COLUMNS, width // (2 * max(len(sizes), 1)))
    spare = width - minimum * len(sizes)
    total = sum(sizes) or 1
    widths = [minimum + spare * size // total for size in sizes]
    if widths:
        widths[widths.index(max(widths))] += width - sum(widths)
    return widths
