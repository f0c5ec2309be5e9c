"""Preserves a diverged disk before replication overwrites it.

After a failover to a replica, the old node's disk may hold newer data. That disk is renamed, and
replication continues from the newest snapshot that both nodes have. The two datasets share all
older data.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace

from agent.core.command_plan import Command, command, plan_create_with_undo, run_plan
from agent.core.process import run

VOLUME = "volume"
CANMOUNT_PROPERTY = "canmount"
RESERVATION_PROPERTY = "refreservation"
# The clone must have its snapshot's size, which is that of the disk that the guest now uses.
UNCOPIED_PROPERTIES = (CANMOUNT_PROPERTY, "volsize")


@dataclass(frozen=True)
class DatasetState:
    """The state of a dataset.

    Attributes:
        snapshots: Their names and GUIDs, newest first.
        written: The bytes written since the newest snapshot.
        properties: The locally set properties.
    """

    snapshots: tuple[tuple[str, str], ...]
    written: int
    kind: str = VOLUME
    properties: Mapping[str, str] = field(default_factory=dict)


def plan_rename_diverged_disk(
    dataset: str, kept: str, seen: Mapping[str, DatasetState], known: Collection[str]
) -> tuple[Command, ...]:
    """Plan to rename a diverged disk to `kept`. The plan is empty if it has not diverged.

    Args:
        seen: Those of the two datasets that exist; an earlier run may have been interrupted.
        known: The GUIDs of the snapshots on the guest's current node.
    """
    if kept in seen and dataset in seen:
        # zfs promote fails if the dataset is already promoted.
        return (command("zfs", "promote", dataset),) if not seen[dataset].snapshots else ()
    disk = seen.get(kept) or seen.get(dataset)
    if disk is None:
        return ()
    common = next((name for name, guid in disk.snapshots if guid in known), None)
    newest = disk.snapshots[0][0] if disk.snapshots else None
    if kept not in seen and common and common == newest and not disk.written:
        return ()
    return (
        *(() if kept in seen else _rename(dataset, kept, disk)),
        # Without a common snapshot, the whole disk is sent again.
        *(_clone_from(dataset, f"{kept}@{common}", disk) if common else ()),
    )


def _rename(dataset: str, kept: str, disk: DatasetState) -> tuple[Command, ...]:
    mounted = (
        replace(command("zfs", "unmount", dataset), may_fail=True),
        # Otherwise it would be mounted over the new replica.
        command("zfs", "set", f"{CANMOUNT_PROPERTY}=noauto", dataset),
    )
    # The pool may lack the room for a second reservation, and nothing writes to this disk again.
    reserved = disk.properties.get(RESERVATION_PROPERTY)
    reserve = ("zfs", "set", f"{RESERVATION_PROPERTY}={reserved}", dataset)
    release = command("zfs", "set", f"{RESERVATION_PROPERTY}=none", dataset, undo=reserve)
    return (
        *(() if disk.kind == VOLUME else mounted),
        *((release,) if reserved else ()),
        plan_create_with_undo(
            "zfs", "rename", dataset, kept, undo=("zfs", "rename", kept, dataset)
        ),
    )


def _clone_from(dataset: str, snapshot: str, disk: DatasetState) -> tuple[Command, ...]:
    options = [
        word
        for name, value in disk.properties.items()
        if name not in UNCOPIED_PROPERTIES
        for word in ("-o", f"{name}={value}")
    ]
    return (
        plan_create_with_undo(
            "zfs", "clone", *options, snapshot, dataset, undo=("zfs", "destroy", dataset)
        ),
        command("zfs", "promote", dataset),
    )


def read_dataset(dataset: str) -> DatasetState | None:
    """Read a dataset's state; None if it does not exist. Raises CommandFailed."""
    result = run(["zfs", "get", "-H", "-p", "-o", "value", "type,written", dataset], check=False)
    if result.status != 0:
        return None
    kind, written = result.stdout.split()
    local = run(["zfs", "get", "-H", "-p", "-s", "local", "-o", "property,value", "all", dataset])
    return DatasetState(
        snapshots=list_snapshots(dataset),
        written=int(written),
        kind=kind,
        properties=dict(line.split("\t", 1) for line in local.stdout.splitlines()),
    )


def list_snapshots(dataset: str) -> tuple[tuple[str, str], ...]:
    """Return the names and GUIDs of a dataset's snapshots, newest first. Raises CommandFailed."""
    listing = ["zfs", "list", "-H", "-d", "1", "-t", "snapshot", "-S", "createtxg"]
    rows = run([*listing, "-o", "name,guid", dataset]).stdout.splitlines()
    parted = (row.split("\t") for row in rows)
    return tuple((name.partition("@")[2], guid) for name, guid in parted)


def rename_diverged_disk(dataset: str, suffix: str, known: Collection[str]) -> str:
    """Rename the disk if it has diverged, and return its new name or "". Safe to repeat."""
    kept = f"{dataset}.{suffix}"
    seen = {name: found for name in (dataset, kept) if (found := read_dataset(name))}
    commands = plan_rename_diverged_disk(dataset, kept, seen, known)
    run_plan(commands)
    return kept if commands or kept in seen else ""
