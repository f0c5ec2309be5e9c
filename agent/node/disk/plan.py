"""Plan the replacement of a disk. All functions are pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import replace

from agent.core.errors import ErrorCode, SlipwayError
from agent.node.boot.partition import ESP_TYPE, partition_device
from agent.node.disk.model import (
    EXPENDABLE_ROLES,
    Action,
    ArrayMember,
    Disk,
    DiskArray,
    EncryptPartition,
    EraseContainer,
    MakeBootable,
    MakeEsp,
    PartitionEntry,
    ReplaceMember,
    SaveEspUuids,
    WriteTable,
)
from agent.node.encryption.devices import Container
from agent.node.encryption.names import format_mapping_path

# The backup GPT follows the last partition: a header and 32 sectors (fewer with 4096 bytes).
BACKUP_SECTORS = 33
MISSING = "missing"


def find_member(old: str, new: str, sets: Sequence[DiskArray]) -> tuple[DiskArray, ArrayMember]:
    """Return the array and the member that `old` identifies.

    `old` is a whole disk, the word "missing", or a part of a missing disk's last path. Raises
    SlipwayError if it matches no member or several, or a healthy one while another is missing.
    """
    group, member = _match_place(old, new, sets)
    if kind := EXPENDABLE_ROLES.get(member.role):
        raise SlipwayError(
            f"the disk is a {kind} disk of {group.name}, which ZFS does not replace in place",
            where=member.path,
            hint=f"zpool remove {group.name} {member.key}; zpool add {group.name} {kind} {new}",
        )
    return group, member


def _match_place(old: str, new: str, sets: Sequence[DiskArray]) -> tuple[DiskArray, ArrayMember]:
    gone = [(group, member) for group in sets for member in group.members if not member.disk]
    needed = [(group, member) for group, member in gone if member.role not in EXPENDABLE_ROLES]
    there = [(group, m) for group in sets for m in group.members if m.disk and m.disk == old]
    if there:
        _refuse_if_another_is_missing(there[0], needed)
        return there[0]
    if old in (MISSING, new):
        matches = needed or gone
    else:
        matches = [place for place in gone if old in place[1].path]
    if not matches:
        raise SlipwayError(
            (
                "is not a disk of any pool, mirror or btrfs of this node"
                if old != MISSING
                else "no disk is missing"
            ),
            where=old,
            hint=_describe(sets),
        )
    if len({group.name for group, _ in matches}) > 1 or _are_named(matches):
        raise SlipwayError(
            "more than one disk is missing; name one of them",
            where=old,
            hint=", ".join(member.path or group.name for group, member in matches),
        )
    return matches[0]


def _are_named(places: Sequence[tuple[DiskArray, ArrayMember]]) -> bool:
    """Return whether there are several members, each with a path that identifies it."""
    return len(places) > 1 and all(member.path for _, member in places)


def _refuse_if_another_is_missing(
    place: tuple[DiskArray, ArrayMember], gone: Sequence[tuple[DiskArray, ArrayMember]]
) -> None:
    group, member = place
    if member.good and any(other is group for other, _ in gone):
        raise SlipwayError(
            f"the disk works, and another of {group.name} is missing",
            where=member.disk,
            hint=f"replace that one first: slipway disk replace {MISSING} NEW",
        )


def _describe(sets: Sequence[DiskArray]) -> str:
    return "; ".join(
        f"{group.name}: {', '.join(m.disk or m.path or MISSING for m in group.members)}"
        for group in sets
    )


def select_partition_source_disk(group: DiskArray, member: ArrayMember) -> str:
    """Return the disk whose partition table is copied. Raises SlipwayError if none is left.

    A member that is a whole disk has no table, disks of other vdevs can have another size, and a
    failed disk may be unreadable.
    """
    peers = [x for x in group.members if x.disk not in ("", x.path) and x.role == member.role]
    if not peers:
        by_hand = {
            "zfs": f"zpool replace {group.name} {member.key} NEW" if member.role else None,
            "btrfs": f"btrfs replace start {member.key} NEW {group.name}",
        }
        hint = by_hand.get(group.kind)
        raise SlipwayError("no disk is left to copy the partitions of", where=group.name, hint=hint)
    return min(peers, key=lambda x: (x.vdev != member.vdev, not x.good, x is member)).disk


def plan_partitions(
    table: Sequence[PartitionEntry], number: int, extra_sectors: int
) -> tuple[PartitionEntry, ...]:
    """Copy a table up to the member's partition, which gains the extra sectors, or loses them.

    Later partitions are not the array's, such as the reserved one of a whole disk in ZFS.
    """
    data = next(slot for slot in table if slot.number == number)
    earlier = (slot for slot in table if slot.start < data.start)
    return (*earlier, replace(data, size=data.size + extra_sectors))


def select_lasting_esps(
    place: tuple[DiskArray, ArrayMember], esps: Sequence[str], present: Set[str]
) -> tuple[str, ...]:
    """Drop the absent ESPs, unless one may belong to another missing disk, which can return."""
    group, member = place
    missing = sum(not x.disk and x.role not in EXPENDABLE_ROLES for x in group.members)
    is_ambiguous = missing > (0 if member.disk else 1)
    return tuple(uuid for uuid in esps if is_ambiguous or uuid in present)


def check_new_disk(new: Disk, peer: Disk, slots: Sequence[PartitionEntry], *, wipe: bool) -> None:
    """Raise SlipwayError unless the new disk is free to use and large enough."""
    if new.used_by:
        raise SlipwayError(f"the disk is in use: {', '.join(new.used_by)}", where=new.path)
    if new.contents and not wipe:
        raise SlipwayError(
            f"the disk contains data: {', '.join(new.contents)}",
            where=new.path,
            hint="To erase it, add --wipe.",
        )
    if new.sector_bytes != peer.sector_bytes:
        raise SlipwayError(
            f"the disk has sectors of {new.sector_bytes} bytes, {peer.path} of {peer.sector_bytes}",
            where=new.path,
        )
    needed = max(slot.start + slot.size for slot in slots) + BACKUP_SECTORS
    if new.sectors < needed:
        raise SlipwayError(
            f"the disk has {new.sectors} sectors, {needed} are needed",
            where=new.path,
            hint=f"Its partitions are based on those of {peer.path}.",
        )


def check_btrfs_is_idle(place: str, member: ArrayMember, activities: Set[str]) -> None:
    """Raise SlipwayError if btrfs would refuse the copy. A scrub does not read a missing disk."""
    if activity := min(activities if member.disk else activities - {"scrub"}, default=""):
        command = activity.removesuffix(" paused")
        other = "wait for" if command == activity else "resume"
        cancel = f"Cancel it with `btrfs {command} cancel {place}`, or {other} it."
        raise SlipwayError(
            f"btrfs cannot replace a disk during another operation: {activity}",
            where=place,
            hint=cancel if command in ("scrub", "balance") else "Repeat the command afterwards.",
            code=ErrorCode.CONFLICT,
        )


def plan_replace(
    place: tuple[DiskArray, ArrayMember],
    new: Disk,
    slots: Sequence[PartitionEntry],
    esps: tuple[str, ...],
    old_esp: str,
    new_esp: str,
) -> tuple[Action, ...]:
    """Return the actions in order. The new disk becomes bootable before its data is rebuilt.

    Args:
        slots: The new disk's partitions; the last one holds the data.
        esps: The ESP UUIDs in the node's configuration.
        old_esp: The UUID of the ESP that is replaced, or empty.
        new_esp: The UUID for the new ESP.
    """
    return (
        WriteTable(new.path, tuple(slots), new.partitions, new.sector_bytes),
        *_make_bootable(new, slots, esps, old_esp, new_esp),
        ReplaceMember(*place, partition_device(new.path, slots[-1].number)),
    )


def encrypt_replacement(
    actions: Sequence[Action], containers: Mapping[str, Container], uuid: str, sector_bytes: int
) -> tuple[Action, ...]:
    """Put a container below the new member if the others have one, as in ZFS and btrfs.

    `containers` are those of the array's members, by the members' paths. An md array has its
    container on top, so its replacement does not change.
    """
    *preparation, last = actions
    if not containers or not isinstance(last, ReplaceMember):
        return tuple(actions)
    label, old = next(iter(containers.values())).label, containers.get(last.member.path)
    return (
        *preparation,
        EncryptPartition(last.partition, uuid, label, sector_bytes),
        replace(last, partition=format_mapping_path(uuid)),
        *([EraseContainer(old.device, old.uuid)] if old else []),
    )


def _make_bootable(
    new: Disk, slots: Sequence[PartitionEntry], esps: tuple[str, ...], old_esp: str, new_esp: str
) -> Iterator[Action]:
    esp = next((slot for slot in slots if slot.type == ESP_TYPE), None)
    if esp is None:
        return
    yield MakeEsp(partition_device(new.path, esp.number), new_esp, new.sector_bytes)
    # An interrupted earlier attempt may have recorded the new disk already.
    kept = (uuid for uuid in esps if uuid not in (old_esp, new.esp))
    yield SaveEspUuids((*kept, new_esp))
    yield MakeBootable(new_esp)
