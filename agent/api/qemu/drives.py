"""The keys of drives, such as scsi0, and of detached disks, such as unused0.

A drive's spelling has the client's name for its storage, and its options.
"""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import dataclass

from agent.api.errors import ApiError
from agent.api.guest_config import assign_unused_keys
from agent.api.properties import format_properties, parse_properties
from agent.api.qemu import drive_options
from agent.api.qemu.keys import choose
from agent.api.sizes import format_size, parse_allocation, parse_size
from agent.api.volume_ids import LVM_ALIAS, STORAGE_NAME, VolumeId, format_disk_id, hide_format
from agent.guest_model.drives import Drive, DriveKind
from agent.guests.vm.configuration import VmConfiguration, VolumeSummary
from agent.storage.volumes.query import DEFAULT_STORAGE

_SEED = re.compile(rf"{STORAGE_NAME}:([0-9]+/)?(vm-[0-9]+-)?cloudinit(\.raw|\.qcow2)?")


@dataclass(frozen=True)
class DriveText:
    """A drive's parsed text. `options` has neither the size nor the source of an import."""

    kind: DriveKind
    volume: str
    image: str
    options: dict[str, str]

    @property
    def storage(self) -> str:
        """The storage as the client names it."""
        return self.volume.partition(":")[0]

    @property
    def spelling(self) -> str:
        """The text to record."""
        return format_properties({"file": self.storage, **self.options}, implied="file")


def parse_drive(slot: str, text: str) -> DriveText:
    """Parse a drive's text. Raises ValueError or ApiError."""
    common = ("volume", "media", "format", "size")
    allowed = (*common, "import-from", *drive_options.NAMES)
    values = parse_properties(slot, text, implied="file", allowed=allowed)
    volume = values.pop("volume", "") or values.get("file", "")
    is_cd = choose(values.get("media", "disk"), {"disk": False, "cdrom": True})
    is_cd = is_cd or volume in ("none", "cdrom") or ":iso/" in volume
    kind: DriveKind = "seed" if _SEED.fullmatch(volume) else "cdrom" if is_cd else "disk"
    if kind != "disk":
        parse_properties(slot, text, implied="file", allowed=common)
    choose(values.get("format", "raw"), {"raw": None, "qcow2": None})
    # Clients repeat the size that they have read. Only `resize` changes it.
    parse_size(slot, values.pop("size", "0"))
    image, allocation = values.pop("import-from", ""), parse_allocation(volume)
    if bool(image) != bool(allocation and allocation[1] == 0):
        raise ValueError("use STORAGE:GIB for an empty disk, or STORAGE:0,import-from=VOLUME")
    values.pop("file", None)
    return DriveText(kind, volume, image, values)


def format_volume(volume: VolumeSummary, vmid: int, spelled_storage: str = "") -> str:
    """Return the ID of a disk's volume, or its location if it is in no storage."""
    if not volume.storage:
        return volume.name
    return format_disk_id(_name_storage(volume.storage, spelled_storage), volume.name, vmid)


def _name_storage(storage: str, spelled: str) -> str:
    return spelled if (spelled, storage) == (LVM_ALIAS, DEFAULT_STORAGE) else storage


def format_drive(drive: Drive, volume: VolumeSummary | None, spelled: str, vmid: int) -> str:
    """Return a drive's text."""
    values = dict[str, str]()
    with suppress(ApiError):
        values = parse_properties(drive.slot, spelled, implied="file")
    storage, options = values.pop("file", ""), dict[str, object](media="cdrom")
    if drive.kind == "seed":
        name = f"{storage or DEFAULT_STORAGE}:vm-{vmid}-cloudinit"
        options["format"] = values.get("format")
    elif volume is None:
        name = "none"
    elif drive.kind == "cdrom":
        iso = VolumeId(_name_storage(volume.storage, storage), "iso", volume.name)
        name = str(iso) if volume.storage else volume.name
    else:
        name, options = format_volume(volume, vmid, storage), drive_options.format_options(
            drive.options
        )
        with suppress(ValueError):
            if (
                spelled
                and drive_options.parse_options(drive.slot, values, drive.options) == drive.options
            ):
                options = dict(values)
        shown = _name_storage(volume.storage, storage)
        is_hidden = (
            values.get("format") != "qcow2" and hide_format(shown, volume.name) != volume.name
        )
        name = name.removesuffix(".qcow2") if is_hidden else name
        if "format" in options:
            options["format"] = "raw" if is_hidden else volume.format or "raw"
    size = format_size(volume.size_bytes or 0) if volume else None
    return format_properties({"file": name, **options, "size": size}, implied="file")


def list_unused(vm: VmConfiguration) -> dict[str, VolumeSummary]:
    """Return the detached disks by key."""
    return assign_unused_keys({str(each): each for each in vm.detached}, vm.spellings)
