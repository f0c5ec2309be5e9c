"""What keeps a chosen disk from being used: checks that come before anything is written."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence

from agent.core.errors import SlipwayError
from installer.answers.places import DEFAULT_LABEL
from installer.inventory.disks import (
    HOLDS_ANSWER,
    HOLDS_MEDIUM,
    NOT_DISKS,
    firmware_raid,
    membership,
)
from installer.inventory.model import Disk, Inventory
from installer.plan.disk_match import is_named, stable_names

GIB = 2**30
# Below this a node cannot hold the system, its updates and its logs.
MINIMUM_SYSTEM_DISK_GIB = 8
MINIMUM_DATA_DISK_GIB = 1
# What answer files are put on.
ANSWER_FILE_SYSTEMS = ("vfat", "exfat", "ntfs", "iso9660", "udf", "ext2", "ext3", "ext4")
# The volumes of the ISO image, a USB drive that its files were copied to (FAT cuts the label to 11
# characters), and Ventoy's boot partition. After `toram` none is mounted, so only the label tells.
MEDIUM_LABEL = re.compile(r"SLIPWAY_\d.*|SLIPWAY-EFI|VTOYEFI", re.IGNORECASE)
MEDIUM_FILE_SYSTEMS = ("iso9660", "udf", "vfat", "exfat", "ntfs")
MULTIPATH = "Slipway cannot start a node from a multipath disk: choose one that has a single path."


def why_unusable(disk: Disk, *, system: bool = True, machine: Collection[Disk] = ()) -> str:
    """Why the disk can carry nothing of ours; empty when it can.

    system: it is to carry the node itself; machine: all disks, some of which may belong to it.
    """
    minimum_gib = MINIMUM_SYSTEM_DISK_GIB if system else MINIMUM_DATA_DISK_GIB
    below = [x.path for x in machine if disk.name in x.holders and x.path != disk.path]
    if below or NOT_DISKS.fullmatch(disk.name):
        return f"lies on {', '.join(below) or 'other disks or in memory'}"
    if disk.in_use and not _has_stale_label(disk, machine):
        return f"in use: {disk.in_use}"
    if label := _find_medium_label(disk):
        return f'in use: {HOLDS_MEDIUM} (a volume labelled "{label}")'
    if _holds_answer(disk):
        return f'in use: {HOLDS_ANSWER} (a volume labelled "{DEFAULT_LABEL}")'
    if disk.read_only:
        return "read-only"
    if disk.size_bytes < minimum_gib * GIB:
        return f"smaller than {minimum_gib} GiB"
    return ""


def way_on(disk: Disk) -> str | None:
    """What a person can do about a disk that cannot be used, where it is not plain."""
    if firmware_raid(disk.contents):
        return (
            "Delete the set in the setup of the disk controller. If the disk only comes from such "
            f"a machine, clear its label in the installer's shell: wipefs --all {disk.path}"
        )
    if "paths to" in disk.in_use:
        return MULTIPATH
    if _holds_answer(disk) or disk.in_use == HOLDS_ANSWER:
        return "Kernel names move when a stick is plugged in: name the disk by its serial number."
    if _find_medium_label(disk) and not disk.in_use:
        return (
            "Kernel names move when a USB drive is plugged in: name the intended disk by its "
            "serial number. If this disk is the intended one, erase its labels in the installer's "
            f"shell: wipefs --all {' '.join((*disk.partitions, disk.path))}"
        )
    return None


def is_portable(disk: Disk) -> bool:
    """Whether the disk is one that people carry around, and leave in machines."""
    # Linux calls every disk in a hot-swap bay of a SATA controller removable.
    return disk.bus == "usb" or (disk.removable and disk.bus != "ata")


def _find_medium_label(disk: Disk) -> str:
    labels = (content.label for content in disk.contents if content.kind in MEDIUM_FILE_SYSTEMS)
    return next(filter(MEDIUM_LABEL.fullmatch, labels), "")


def _holds_answer(disk: Disk) -> bool:
    return is_portable(disk) and any(
        content.label.upper() == DEFAULT_LABEL and content.kind in ANSWER_FILE_SYSTEMS
        for content in disk.contents
    )


def _has_stale_label(disk: Disk, machine: Collection[Disk]) -> bool:
    """Whether all that uses the disk is a firmware RAID set that has no other disk here."""
    kind = firmware_raid(disk.contents)
    others = (firmware_raid(other.contents) for other in machine if other.path != disk.path)
    return bool(kind) and disk.in_use == membership(kind) and kind not in others


def check_disks(
    disks: Sequence[Disk],
    *,
    system: Collection[Disk],
    consented: Collection[str],
    wipe: str,
    inventory: Inventory,
    tables: Mapping[str, Sequence[Disk]] | None = None,
) -> None:
    """Refuse disks that must not be used as they are.

    consented: paths of disks that may be cleared, because the answer names their identity; tables:
    the disks by the table of the answer file that chooses them.
    Raises SlipwayError: two paths to one disk, 4Kn system disks in BIOS mode, data.
    """
    _check_serials(disks, inventory.disks)
    if inventory.firmware.mode == "bios":
        _check_sectors(system)
    if wipe != "selected":
        carrying = [disk for disk in disks if disk.path not in consented and _carries_data(disk)]
        _check_consent(carrying, tables or {"disk-setup": disks}, inventory.disks)


def _check_serials(disks: Sequence[Disk], machine: Sequence[Disk]) -> None:
    # NVMe namespaces share a serial number and differ in their WWN.
    for disk in disks:
        for other in machine:
            same = (other.serial, other.wwn, other.model) == (disk.serial, disk.wwn, disk.model)
            if disk.serial and other.path != disk.path and same:
                raise SlipwayError(
                    f"{disk.path} and {other.path} have the same serial number {disk.serial}: "
                    "they are two paths to one disk, or cannot be told apart",
                    where=disk.path,
                    hint=MULTIPATH,
                )


def _check_sectors(disks: Collection[Disk]) -> None:
    for disk in disks:
        if disk.logical_sector_bytes != 512:
            raise SlipwayError(
                f"a disk with sectors of {disk.logical_sector_bytes} bytes cannot be started "
                "from in BIOS mode",
                where=disk.path,
                hint="Switch the firmware to UEFI or choose another disk.",
            )


def _carries_data(disk: Disk) -> bool:
    return bool(disk.contents or disk.holders)


def _check_consent(
    carrying: Sequence[Disk], tables: Mapping[str, Sequence[Disk]], machine: Sequence[Disk]
) -> None:
    if not carrying:
        return
    found = [f"{disk.path} carries {_describe_contents(disk)}" for disk in carrying]
    raise SlipwayError(
        "the chosen disks carry data, and the answer does not say that it may be erased",
        where=", ".join(disk.path for disk in carrying),
        hint="\n  ".join([*found, *_ways_to_consent(carrying, tables, machine)]),
    )


def _describe_contents(disk: Disk) -> str:
    contents = [
        f"{content.kind} on {content.device}" + (f' "{content.label}"' if content.label else "")
        for content in disk.contents
    ]
    return ", ".join(contents + [f"{holder} on top of it" for holder in disk.holders])


def _ways_to_consent(
    carrying: Sequence[Disk], tables: Mapping[str, Sequence[Disk]], machine: Sequence[Disk]
) -> Iterator[str]:
    yield 'To erase all of it, add this line at the top of the answer: wipe = "selected"'
    lines = []
    for table, disks in tables.items():
        if any(disk in carrying for disk in disks):
            names = [_own_name(disk, machine) for disk in disks]
            if not all(names):
                return
            listed = ", ".join(f'"{name}"' for name in names)
            place = "" if table == "disk-setup" else f" in {table}"
            lines.append(f"or name these disks by their identity{place}: disk-list = [{listed}]")
    yield from lines


def _own_name(disk: Disk, machine: Sequence[Disk]) -> str:
    """A name by which the answer can mean this disk and no other, the most readable one."""
    for name in stable_names(disk):
        if sum(is_named(other, name) for other in machine) == 1:
            return name
    return ""
