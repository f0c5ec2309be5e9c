"""Check that the selected disks can be used, before anything is written."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence

from agent.core.errors import SlipwayError
from installer.answers.locations import DEFAULT_VOLUME_LABEL
from installer.inventory.disks import (
    HOLDS_ANSWER_REASON,
    HOLDS_MEDIUM_REASON,
    VIRTUAL_DISK_PATTERN,
    find_firmware_raid_type,
    format_firmware_raid_reason,
)
from installer.inventory.model import Disk, Inventory

GIB = 2**30
# A smaller disk cannot hold the system, its updates and its logs.
MINIMUM_SYSTEM_DISK_GIB = 8
MINIMUM_DATA_DISK_GIB = 1
# The file systems on which an answer file is expected.
ANSWER_FILE_SYSTEMS = ("vfat", "exfat", "ntfs", "iso9660", "udf", "ext2", "ext3", "ext4")
# The volumes of the ISO image, a USB drive that its files were copied to (FAT cuts the label to 11
# characters), and Ventoy's boot partition. After `toram` none is mounted, so only the label tells.
MEDIUM_LABEL_PATTERN = re.compile(r"SLIPWAY_\d.*|SLIPWAY-EFI|VTOYEFI", re.IGNORECASE)
MEDIUM_FILE_SYSTEMS = ("iso9660", "udf", "vfat", "exfat", "ntfs")
MULTIPATH_HINT = (
    "To boot from a multipath LUN, name it in disk-setup.disk-list and set multipath = true. "
    "Other disks must have a single path."
)


def find_unusable_reason(disk: Disk, *, system: bool = True, machine: Collection[Disk] = ()) -> str:
    """Return why the disk cannot be used, or an empty string if it can.

    Args:
        system: Whether the disk is to be a system disk.
        machine: All disks of the server. Some of them may back this disk.
    """
    minimum_gib = MINIMUM_SYSTEM_DISK_GIB if system else MINIMUM_DATA_DISK_GIB
    below = [x.path for x in machine if disk.name in x.holders and x.path != disk.path]
    if below or VIRTUAL_DISK_PATTERN.fullmatch(disk.name):
        return f"is backed by {', '.join(below) or 'other disks or RAM'}"
    if disk.in_use and not _has_stale_label(disk, machine):
        return f"in use: {disk.in_use}"
    if label := _find_medium_label(disk):
        return f'in use: {HOLDS_MEDIUM_REASON} (a volume labelled "{label}")'
    if _holds_answer(disk):
        return f'in use: {HOLDS_ANSWER_REASON} (a volume labelled "{DEFAULT_VOLUME_LABEL}")'
    if disk.read_only:
        return "read-only"
    if disk.size_bytes < minimum_gib * GIB:
        return f"smaller than {minimum_gib} GiB"
    return ""


def suggest_remedy(disk: Disk) -> str | None:
    """Return a hint on how to resolve an unusable disk, or None if it is obvious."""
    if find_firmware_raid_type(disk.contents):
        return (
            "Delete the array in the disk controller's setup. If the label is left over from "
            f"another server, erase it in the installer's shell: wipefs --all {disk.path}"
        )
    if "paths to" in disk.in_use:
        return MULTIPATH_HINT
    if _holds_answer(disk) or disk.in_use == HOLDS_ANSWER_REASON:
        return (
            "Kernel names change when a USB drive is plugged in: name the disk by its serial "
            "number."
        )
    if _find_medium_label(disk) and not disk.in_use:
        return (
            "Kernel names change when a USB drive is plugged in: name the intended disk by its "
            "serial number. If this disk is the intended one, erase its labels in the installer's "
            f"shell: wipefs --all {' '.join((*disk.partitions, disk.path))}"
        )
    return None


def find_other_path(disk: Disk, machine: Collection[Disk]) -> Disk | None:
    """Return another device that is the same disk, or that cannot be told apart from it."""
    # NVMe namespaces share a serial number and differ in their WWN. Cheap local disks share a WWN.
    if not (disk.serial or (disk.wwn and disk.attachment == "fabric")):
        return None
    identity = (disk.serial, disk.wwn, disk.model)
    same = (x for x in machine if (x.serial, x.wwn, x.model) == identity and x.path != disk.path)
    return next(same, None)


def _find_medium_label(disk: Disk) -> str:
    labels = (content.label for content in disk.contents if content.kind in MEDIUM_FILE_SYSTEMS)
    return next(filter(MEDIUM_LABEL_PATTERN.fullmatch, labels), "")


def _holds_answer(disk: Disk) -> bool:
    return disk.attachment in ("usb", "removable") and any(
        content.label.upper() == DEFAULT_VOLUME_LABEL and content.kind in ANSWER_FILE_SYSTEMS
        for content in disk.contents
    )


def _has_stale_label(disk: Disk, machine: Collection[Disk]) -> bool:
    """Return whether the disk's only use is a firmware RAID array with no other member here."""
    kind = find_firmware_raid_type(disk.contents)
    others = (
        find_firmware_raid_type(other.contents) for other in machine if other.path != disk.path
    )
    return bool(kind) and disk.in_use == format_firmware_raid_reason(kind) and kind not in others


def check_selected_disks(
    disks: Sequence[Disk], *, system: Collection[Disk], inventory: Inventory
) -> None:
    """Reject disks that must not be used in their current state.

    Raises:
        SlipwayError: Two paths lead to one disk, or a system disk is 4Kn in BIOS mode.
    """
    _check_serials(disks, inventory.disks)
    if inventory.firmware.mode == "bios":
        _check_sectors(system)


def _check_serials(disks: Sequence[Disk], machine: Sequence[Disk]) -> None:
    for disk in disks:
        if other := find_other_path(disk, machine):
            raise SlipwayError(
                f"{disk.path} and {other.path} have the same serial number "
                f"{disk.serial or disk.wwn}: they are two paths to one disk, or cannot be told "
                "apart",
                where=disk.path,
                hint=MULTIPATH_HINT,
            )


def _check_sectors(disks: Collection[Disk]) -> None:
    for disk in disks:
        if disk.logical_sector_bytes != 512:
            raise SlipwayError(
                f"a disk with sectors of {disk.logical_sector_bytes} bytes cannot be booted in "
                "BIOS mode",
                where=disk.path,
                hint="Switch the firmware to UEFI or choose another disk.",
            )


def check_disks_are_empty(disks: Sequence[Disk]) -> None:
    """Raise SlipwayError if one of the disks contains data."""
    carrying = [disk for disk in disks if disk.contents or disk.holders]
    if not carrying:
        return
    found = [f"{disk.path} contains {_describe_contents(disk)}" for disk in carrying]
    remedy = 'To erase all of it, add this line at the top of the answer file: wipe = "selected"'
    raise SlipwayError(
        "the selected disks contain data, and the answer file does not allow erasing it",
        where=", ".join(disk.path for disk in carrying),
        hint="\n  ".join([*found, remedy]),
    )


def _describe_contents(disk: Disk) -> str:
    contents = [
        f"{content.kind} on {content.device}" + (f' "{content.label}"' if content.label else "")
        for content in disk.contents
    ]
    return ", ".join(contents + [f"{holder} on top of it" for holder in disk.holders])
