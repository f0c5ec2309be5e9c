"""Handle existing arrays, pools and volume groups on the server's disks.

Each is erased only as a whole. If one on unselected disks has a name that the new node uses, it
must be renamed, or the node could boot from the wrong one.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

from agent.core.errors import SlipwayError
from agent.node.encryption.names import LABEL_PREFIX, LUKS
from installer.inventory.model import Disk, Inventory
from installer.plan.model import PlanAction
from installer.plan.storage_actions import (
    CreateRaid,
    CreateVolumeGroup,
    CreateZpool,
    RenameOldVolumeGroup,
    RenameOldZpool,
)

# libblkid's types for members that all have the UUID of their array, pool or file system.
MEMBER_KINDS = {"linux_raid_member": "array", "zfs_member": "ZFS pool", "btrfs": "btrfs"}
# These signatures do not show which disks belong together, so all of them count as one group.
ANONYMOUS_KINDS = {"bcache": "cache"}
VOLUME_GROUP_KIND = "volume group"
STACKED_DEVICE_KIND = "device"


@dataclass(frozen=True)
class ExistingStorage:
    """An existing array, pool, volume group or stacked device, and the paths of its disks."""

    kind: str
    name: str
    uuid: str
    disks: frozenset[str]


def find_existing_storage(inventory: Inventory) -> tuple[ExistingStorage, ...]:
    """Return all volume groups, arrays, pools, btrfs file systems and other stacked devices."""
    names: dict[tuple[str, str], str] = {}
    members: dict[tuple[str, str], set[str]] = {}
    for disk in inventory.disks:
        for content in disk.contents:
            if content.kind in MEMBER_KINDS and content.uuid:
                key = (MEMBER_KINDS[content.kind], content.uuid)
                names[key] = content.label
                members.setdefault(key, set()).add(disk.path)
            elif content.kind == LUKS and content.label.startswith(LABEL_PREFIX):
                # The containers of one pool share their label.
                key = ("encrypted storage", content.label)
                names[key] = content.label
                members.setdefault(key, set()).add(disk.path)
            elif content.kind in ANONYMOUS_KINDS:
                key = (ANONYMOUS_KINDS[content.kind], "")
                names[key] = content.kind
                members.setdefault(key, set()).add(disk.path)
        for holder in disk.holders:
            key = (STACKED_DEVICE_KIND, holder)
            names[key] = holder
            members.setdefault(key, set()).add(disk.path)
    for group in inventory.volume_groups:
        key = (VOLUME_GROUP_KIND, group.uuid)
        names[key] = group.name
        members[key] = set(_disks_with(group.devices, inventory.disks))
    return tuple(
        ExistingStorage(kind, names[kind, uuid], uuid, frozenset(disks))
        for (kind, uuid), disks in sorted(members.items())
    )


def reject_partly_selected_storage(
    sets: Collection[ExistingStorage], chosen: Collection[str]
) -> None:
    """Raise SlipwayError if the `chosen` disk paths cover only part of an existing storage."""
    for old in sets:
        left_out = old.disks.difference(chosen)
        if left_out and left_out != old.disks:
            taken = ", ".join(sorted(old.disks.intersection(chosen)))
            raise SlipwayError(
                f'the {old.kind} "{old.name}" is stored on {taken}, and also on disks that are '
                f"not selected: {', '.join(sorted(left_out))}",
                where=taken,
                hint="Select all of its disks, or erase it manually before the installation.",
            )


def check_no_active_bcache(sets: Collection[ExistingStorage], chosen: Collection[str]) -> None:
    """Raise SlipwayError if a selected disk is part of an active bcache, which must be stopped."""
    for old in sets:
        if (
            old.kind == STACKED_DEVICE_KIND
            and old.name.startswith("bcache")
            and old.disks & set(chosen)
        ):
            raise SlipwayError(
                f"the cache {old.name} runs on {', '.join(sorted(old.disks))}",
                where=", ".join(sorted(old.disks)),
                hint="Stop it in the installer's shell: "
                f"echo 1 > /sys/block/{old.name}/bcache/cache/stop",
            )


def plan_renames(
    sets: Collection[ExistingStorage], chosen: Collection[str], create: Collection[PlanAction]
) -> Iterator[PlanAction]:
    """Yield a rename for each storage on unselected disks whose name `create` needs.

    Raises:
        SlipwayError: The conflict is with an md array, which cannot be renamed while it is stopped.
            Neither can a volume group on it, which has the array's name if Slipway created it.
    """
    new = _new_names(create)
    for old in sets:
        if old.disks.intersection(chosen) or _plain_name(old) not in new.get(old.kind, ()):
            continue
        if old.kind == VOLUME_GROUP_KIND:
            yield RenameOldVolumeGroup(uuid=old.uuid, new_name=f"{old.name}-old-{old.uuid[:6]}")
        elif old.kind == "ZFS pool":
            yield RenameOldZpool(guid=old.uuid, new_name=f"{old.name}-old-{old.uuid[:6]}")
        else:
            raise SlipwayError(
                f'an old array "{old.name}" has the same name as the new storage',
                where=", ".join(sorted(old.disks)),
                hint="Select its disks too, erase them (wipefs --all) or disconnect them.",
            )


def reject_renames_on_unselected_disks(
    sets: Collection[ExistingStorage], renamed: Collection[PlanAction]
) -> None:
    """Raise SlipwayError if a rename would write to unselected disks."""
    for action in renamed:
        uuid = action.guid if isinstance(action, RenameOldZpool) else getattr(action, "uuid", "")
        old = next(each for each in sets if each.uuid == uuid)
        raise SlipwayError(
            f'an old {old.kind} "{old.name}" has the same name as the new storage',
            where=", ".join(sorted(old.disks)),
            hint="Disconnect these disks, select them too (which erases them), or set "
            "rename-old-storage = true",
        )


def _new_names(create: Collection[PlanAction]) -> Mapping[str, set[str]]:
    groups = {item.name for item in create if isinstance(item, CreateVolumeGroup)}
    return {
        VOLUME_GROUP_KIND: groups,
        "ZFS pool": {item.name for item in create if isinstance(item, CreateZpool)},
        "array": groups | {item.name for item in create if isinstance(item, CreateRaid)},
    }


def _plain_name(old: ExistingStorage) -> str:
    # md prefixes an array's name with the host that created it: "node1:slipway".
    return old.name.rpartition(":")[2] if old.kind == "array" else old.name


def _disks_with(devices: Collection[str], disks: Collection[Disk]) -> Iterator[str]:
    for disk in disks:
        holders = (f"{folder}/{x}" for x in disk.holders for folder in ("/dev", "/dev/mapper"))
        if not {disk.path, *disk.partitions, *holders}.isdisjoint(devices):
            yield disk.path
