"""Checks that no other storage, and no former member, can disturb a shared volume group. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from itertools import permutations

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.node_entries import parse_entry_name
from agent.storage.entries import StorageEntries
from agent.storage.model import Drbd, Iscsi, Lvm, SharedGroup, SharedLvm, Storage, ThinPool


def check_shared_groups(old: StorageEntries, new: StorageEntries) -> Iterator[str]:
    """Yield the conflicts that a change adds. An existing one must not block other changes."""
    known = _list_storages(old)
    for key, entry in new.items():
        mirror = entry.to_storage()
        if isinstance(mirror, Drbd) and {*entry.nodes} != {*mirror.hosts} and old.get(key) != entry:
            hosts = " and ".join(mirror.hosts)
            yield f"the mirror {key} must be on exactly {hosts}; to delete it, add --all-nodes"
    for one, two in permutations(_list_storages(new), 2):
        (name, storage), (other_name, other) = one, two
        if not isinstance(storage, SharedGroup) or (one in known and two in known):
            continue
        # Two shared groups are reported once.
        if isinstance(other, SharedGroup) and name > other_name:
            continue
        if common := _find_conflict(storage, other, is_same_name=name == other_name):
            yield f"the storages {name} and {other_name} cannot both use {common}"


def _list_storages(entries: StorageEntries) -> list[tuple[str, Storage]]:
    return [(parse_entry_name(key), entry.to_storage()) for key, entry in entries.items()]


def _find_conflict(storage: SharedGroup, other: Storage, *, is_same_name: bool) -> str:
    if isinstance(storage, Drbd) and isinstance(other, Drbd):
        if storage.number == other.number or {*storage.partitions} & {*other.partitions}:
            return "the same number or partition"
    if isinstance(storage, SharedLvm) and isinstance(other, SharedLvm):
        is_same_group = storage.volume_group == other.volume_group
        # Nodes may reach one storage through different portals.
        if is_same_name and is_same_group and set(storage.wwids) == set(other.wwids):
            return ""
        if wwids := set(storage.wwids) & set(other.wwids):
            return f"the LUN {min(wwids)}"
    if (
        isinstance(other, SharedGroup | Lvm | ThinPool)
        and other.volume_group == storage.volume_group
    ):
        return f"the volume group {storage.volume_group}"
    # libvirt logs out of the target when it stops its pool.
    if (
        isinstance(storage, SharedLvm)
        and isinstance(other, Iscsi)
        and other.target == storage.target
    ):
        return f"the iSCSI target {other.target}"
    return ""


def check_storages_can_leave(
    own: Mapping[str, Storage], entries: StorageEntries, others: Collection[str]
) -> None:
    """Raise SlipwayError if the leaving node has a volume group in common with other members."""
    kept = [x.to_storage() for x in entries.values() if any(map(x.applies_to, others))]
    wwids = {wwid for x in kept if isinstance(x, SharedLvm) for wwid in x.wwids}
    for name, storage in own.items():
        if isinstance(storage, Drbd):
            hint = f"Move its guests' disks, and run: slipway storage delete {name} --all-nodes"
            message = f"this node has a disk of the mirror {name}"
            raise SlipwayError(message, hint=hint, code=ErrorCode.CONFLICT)
        if isinstance(storage, SharedLvm) and wwids.intersection(storage.wwids):
            raise SlipwayError(
                f"other members also use the storage {name}, whose volume group this node would "
                "change without the cluster's lock",
                hint="Migrate the VMs that use it, or move their disks, and then run on this node: "
                f"slipway storage delete {name}",
                code=ErrorCode.CONFLICT,
            )
