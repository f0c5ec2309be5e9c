"""Build a record of each disk from the output of lsblk and udev."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from agent.node.disk.install_marker import FINISHED, UNFINISHED
from installer.inventory.attachment import MMC_TYPE, classify_attachment, detect_bus
from installer.inventory.model import Disk, DiskSignature
from installer.inventory.udev import UdevDevice

LSBLK_COLUMNS = (
    "NAME,PATH,TYPE,SIZE,LOG-SEC,PHY-SEC,ROTA,RM,RO,MODEL,SERIAL,WWN,TRAN,MOUNTPOINTS,PARTLABEL,"
    "PARTUUID"
)
# On a node's disk, a partition with this name precedes the system partition.
ESP_PARTITION_NAME = "esp"
# lsblk also reports these as disks: RAM disks, floppies, eMMC boot areas, and devices that are
# backed by other disks or hosts.
VIRTUAL_DISK_PATTERN = re.compile(
    r"(ram|zram|fd|nbd|mtdblock|zd|drbd|rbd|ublkb|bcache)\d+|mmcblk\d+(boot\d+|rpmb|gp\d+)"
)
# These by-id links identify the disk's contents, not the disk.
CONTENT_LINK_PREFIXES = ("lvm-pv-uuid-", "md-", "dm-")
LIVE_MEDIUM_MOUNT_POINT = "/run/live/medium"
# libblkid's types for firmware RAID members. If the installer broke up such an array, the
# controller would not know.
FIRMWARE_RAID_PATTERN = re.compile(
    r"(adaptec|ddf|hpt37x|hpt45x|isw|jmicron|lsi_mega|nvidia|promise_fasttrack|silicon_medley|via)"
    r"_raid_member"
)

UNREADABLE_REASON = "cannot be read"
HOLDS_MEDIUM_REASON = "holds the installation medium"
# The reason for not using the disk that the answer file was read from.
HOLDS_ANSWER_REASON = "holds the answer file"

# One device of `lsblk --json --bytes --tree`, keyed by the columns in lower case.
LsblkDevice = Mapping[str, Any]


def parse_lsblk_disks(lsblk: str) -> tuple[LsblkDevice, ...]:
    """The whole disks in the output of `lsblk --json --bytes --tree -o LSBLK_COLUMNS`."""
    return tuple(
        node
        for node in json.loads(lsblk)["blockdevices"]
        if node["type"] == "disk"
        and node["size"]
        and not VIRTUAL_DISK_PATTERN.fullmatch(node["name"])
    )


def list_partition_paths(disk: LsblkDevice) -> tuple[str, ...]:
    """The devices of a disk's partitions."""
    return tuple(node["path"] for node in _children(disk) if node["type"] == "part")


def index_udev_devices(devices: Sequence[UdevDevice]) -> dict[str, UdevDevice]:
    """Return the devices by DEVNAME. An MMC disk also gets its parent's MMC_TYPE."""
    cards = {
        x.path: {MMC_TYPE: x.properties[MMC_TYPE]} for x in devices if MMC_TYPE in x.properties
    }
    return {
        device.properties["DEVNAME"]: replace(
            device,
            properties=device.properties | cards.get(device.path.partition("/block/")[0], {}),
        )
        for device in devices
        if "DEVNAME" in device.properties
    }


def make_disk(
    node: LsblkDevice,
    devices: Mapping[str, UdevDevice],
    contents: tuple[DiskSignature, ...],
    unreadable: str = "",
    answer: str = "",
) -> Disk:
    """Build the record of one disk.

    Args:
        devices: udev's devices by DEVNAME.
        contents: The signatures on the disk and its partitions.
        unreadable: The error from reading the disk, if any.
        answer: The device that holds the answer file.
    """
    udev = devices.get(node["path"], UdevDevice(""))
    above = list(_above(node))
    bus = detect_bus(node["tran"] or "", udev.properties)
    return Disk(
        name=node["name"],
        path=node["path"],
        size_bytes=node["size"],
        logical_sector_bytes=node["log-sec"],
        physical_sector_bytes=node["phy-sec"],
        model=node["model"] or "",
        serial=node["serial"] or "",
        wwn=node["wwn"] or "",
        bus=bus,
        attachment=classify_attachment(bus, removable=node["rm"]),
        rotational=node["rota"],
        removable=node["rm"],
        read_only=node["ro"],
        partitions=list_partition_paths(node),
        links=_hardware_links(udev),
        udev=udev.properties,
        contents=contents,
        holders=tuple(sorted({item["name"] for item in above if item["type"] != "part"})),
        in_use=_mounts([node, *above])
        or (HOLDS_ANSWER_REASON if answer in (node["path"], *list_partition_paths(node)) else "")
        or _set_membership(above, udev, contents)
        or unreadable,
        unfinished=_unfinished(node),
        node=_system_id(node),
    )


def _unfinished(disk: LsblkDevice) -> str:
    names = (node.get("partlabel") or "" for node in _children(disk))
    marks = (name.removeprefix(UNFINISHED) for name in names if name.startswith(UNFINISHED))
    return next(marks, "")


def _system_id(disk: LsblkDevice) -> str:
    ids = {node.get("partlabel") or "": node.get("partuuid") or "" for node in _children(disk)}
    systems = (x for name, x in ids.items() if name == FINISHED or name.startswith(UNFINISHED))
    return next(systems, "") if ESP_PARTITION_NAME in ids else ""


def _children(node: LsblkDevice) -> Iterable[LsblkDevice]:
    return node.get("children", ())


def _above(node: LsblkDevice) -> Iterable[LsblkDevice]:
    """Yield all partitions, arrays and volumes that are stacked on the device, at any depth."""
    for child in _children(node):
        yield child
        yield from _above(child)


def _hardware_links(udev: UdevDevice) -> tuple[str, ...]:
    by_id = "/dev/disk/by-id/"
    return tuple(
        link
        for link in udev.links
        if link.startswith("/dev/disk/by-path/")
        or (
            link.startswith(by_id)
            and not link.removeprefix(by_id).startswith(CONTENT_LINK_PREFIXES)
        )
    )


def _mounts(nodes: Iterable[LsblkDevice]) -> str:
    mount_points = sorted(
        {mount_point for node in nodes for mount_point in node["mountpoints"] if mount_point}
    )
    if LIVE_MEDIUM_MOUNT_POINT in mount_points:
        return HOLDS_MEDIUM_REASON
    if "[SWAP]" in mount_points:
        return "carries swap that is in use"
    return f"mounted on {', '.join(mount_points)}" if mount_points else ""


def _set_membership(
    above: Iterable[LsblkDevice], udev: UdevDevice, contents: Iterable[DiskSignature]
) -> str:
    for node in above:
        if node["type"] == "mpath":
            return f"one of the paths to {node['name']}"
    if udev.properties.get("DM_MULTIPATH_DEVICE_PATH") == "1":
        return "one of several paths to a disk"
    kind = find_firmware_raid_type(contents)
    return format_firmware_raid_reason(kind) if kind else ""


def find_firmware_raid_type(contents: Iterable[DiskSignature]) -> str:
    """Return the type of the first firmware RAID signature, or an empty string."""
    kinds = (content.kind for content in contents)
    return next(filter(FIRMWARE_RAID_PATTERN.fullmatch, kinds), "")


def format_firmware_raid_reason(kind: str) -> str:
    """Return the reason why a member of a firmware RAID array cannot be used."""
    return f"member of a firmware RAID set ({kind})"
