"""Match a disk against names, udev filters and `select` conditions."""

from __future__ import annotations

import operator
import re
from collections.abc import Callable, Iterable, Mapping
from fnmatch import fnmatchcase
from typing import Literal

from agent.network.node.planning.hardware import NetworkInterface
from installer.answers.disks import DiskMatch
from installer.inventory.model import Disk

COMPARISONS: Mapping[str, Callable[[int, int], bool]] = {
    ">=": operator.ge,
    "<=": operator.le,
    ">": operator.gt,
    "<": operator.lt,
    "=": operator.eq,
}


BY_ID_PREFIX = "/dev/disk/by-id/"
# The udev properties that identify a disk. SAS disks have two serial numbers.
UDEV_IDENTITY_KEYS = ("ID_SERIAL", "ID_SERIAL_SHORT", "SCSI_IDENT_SERIAL", "ID_WWN")
UDEV_PATH_KEYS = ("ID_PATH", "DEVPATH", "DEVLINKS")


def disk_matches_name(disk: Disk, entry: str) -> bool:
    """Return whether a disk-list entry is a kernel name or a stable name of this disk."""
    by_name = entry in (disk.name, disk.path, *disk.links) or disk.path == f"/dev/{entry}"
    return by_name or is_stable_name(disk, entry)


def is_stable_name(disk: Disk, entry: str) -> bool:
    """Return whether the entry is a by-id link, serial number or WWN of the disk.

    Kernel names and by-path links identify a slot, which may later hold another disk.
    """
    by_id = [link.rpartition("/")[2] for link in disk.links if link.startswith(BY_ID_PREFIX)]
    return entry in {*list_stable_names(disk), *by_id}


def list_stable_names(disk: Disk) -> tuple[str, ...]:
    """Return the disk's serial number, WWN and by-id links, the most readable first."""
    udev = (disk.udev.get(key, "") for key in UDEV_IDENTITY_KEYS)
    links = (link for link in disk.links if link.startswith(BY_ID_PREFIX))
    return tuple(filter(None, (disk.serial, disk.wwn, *udev, *links)))


def matches_filter(
    device: Disk | NetworkInterface, filter: Mapping[str, str], mode: Literal["any", "all"]
) -> bool:
    """Whether the device's udev properties match any or all globs.

    A property that the device does not have never matches.
    """
    udev = device.udev
    found = (name in udev and fnmatchcase(udev[name], glob) for name, glob in filter.items())
    return any(found) if mode == "any" else all(found)


def matches_conditions(disk: Disk, conditions: DiskMatch) -> bool:
    """Whether all conditions that are given hold for the disk."""
    return all(
        (
            _one_of([disk.name, disk.path, *disk.links], conditions.name),
            _one_of([disk.serial], conditions.serial),
            _one_of([disk.wwn], conditions.wwn),
            _one_of([disk.model], conditions.model),
            _one_of([disk.bus], conditions.bus),
            all(
                COMPARISONS[size.operator](disk.size_bytes, size.size_bytes)
                for size in conditions.size_conditions
            ),
            conditions.rotational in (None, disk.rotational),
            matches_filter(disk, conditions.udev or {}, "all"),
            conditions.any is None
            or any(matches_conditions(disk, inner) for inner in conditions.any),
            all(matches_conditions(disk, inner) for inner in conditions.all or ()),
            conditions.not_ is None or not matches_conditions(disk, conditions.not_),
        )
    )


def is_singled_out(disk: Disk, conditions: DiskMatch) -> bool:
    """Whether conditions that hold for the disk name it, or name its bus.

    A name in an alternative that does not match the disk, or below `not`, does not count.
    """
    names = (*(conditions.serial or ()), *(conditions.wwn or ()), *(conditions.bus or ()))
    inner = (*(conditions.any or ()), *(conditions.all or ()))
    return (
        any(_is_name_or_bus(disk, name) for name in names)
        or any(_is_name_or_bus(disk, x) or _is_path_on_bus(disk, x) for x in conditions.name or ())
        or is_singled_out_by_filter(disk, conditions.udev or {})
        or any(matches_conditions(disk, each) and is_singled_out(disk, each) for each in inner)
    )


def is_singled_out_by_filter(disk: Disk, filter: Mapping[str, str]) -> bool:
    """Whether a glob for a udev property names the disk or its bus."""
    return any(
        _is_name_or_bus(disk, glob) or (key in UDEV_PATH_KEYS and _is_path_on_bus(disk, glob))
        for key, glob in filter.items()
    )


def _is_name_or_bus(disk: Disk, glob: str) -> bool:
    return (
        glob == disk.bus or disk_matches_name(disk, glob) or is_stable_name(disk, glob.strip("*"))
    )


def _is_path_on_bus(disk: Disk, glob: str) -> bool:
    """Whether a glob for a device path, such as "*-fc-*", names a USB or fabric disk's bus."""
    return disk.attachment in ("usb", "fabric") and disk.bus in re.split(r"[^a-z]+", glob)


def _one_of(values: Iterable[str], globs: tuple[str, ...] | None) -> bool:
    if globs is None:
        return True
    return any(fnmatchcase(value, glob) for value in values if value for glob in globs)
