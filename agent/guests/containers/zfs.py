"""Container disks as ZFS datasets, mounted where LXC expects them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from agent.core.command_plan import (
    Command,
    command,
    destructive_command,
    plan_create_with_undo,
)
from agent.core.preconditions import Precondition
from agent.guests.containers.meters import plan_metered_copy
from agent.guests.containers.model import CLONE_SNAPSHOT_PREFIX, ContainerError, rootfs_dir
from agent.node.storage import Zfs
from agent.storages.volumes.zfs import created_this_run, plan_create_dataset

# systemd's journal and file capabilities need these.
DATASET_PROPERTIES = ("-o", "acltype=posixacl", "-o", "xattr=sa")


@dataclass(frozen=True)
class ZfsVolumes:
    """The datasets container-NAME below the storage's dataset."""

    storage: Zfs
    copies_live = True

    def rootfs(self, name: str) -> str:
        """Return the value for lxc.rootfs.path. ZFS mounts the dataset."""
        return f"dir:{rootfs_dir(name)}"

    def path(self, name: str) -> Path:
        """Return the dataset's mount point."""
        return rootfs_dir(name)

    def disk(self, name: str) -> str:
        """Return the dataset's name."""
        return self._dataset(name)

    def create(self, name: str, _size: int) -> tuple[Command, ...]:
        """Create a dataset without a quota; `limit` sets it later."""
        return (
            plan_create_dataset(
                "create", self._dataset(name), *DATASET_PROPERTIES, *_mountpoint(name)
            ),
        )

    def limit(self, name: str, size: int) -> tuple[Command, ...]:
        """Set the quota after the dataset was filled.

        Near its quota, ZFS writes only a few files per second. Extracting a template into a disk
        that is too small would take hours to fail.
        """
        return (command("zfs", "set", f"refquota={size}", self._dataset(name)),)

    def grow(self, name: str, size: int) -> tuple[Command, ...]:
        """Raise the quota."""
        return self.limit(name, size)

    def grow_filesystem(self, _name: str) -> tuple[Command, ...]:
        """Do nothing: only the quota limits a dataset."""
        return ()

    def rename(self, name: str, new: str, _snapshots: Sequence[str]) -> tuple[Command, ...]:
        """Rename the dataset with its snapshots, and mount it for its new container."""
        old, renamed = self._dataset(name), self._dataset(new)
        here, there = (("zfs", "set", f"mountpoint={rootfs_dir(x)}", old) for x in (name, new))
        return (
            command(*there, undo=here),
            plan_create_with_undo(
                "zfs", "rename", old, renamed, undo=("zfs", "rename", renamed, old)
            ),
        )

    def open(self, _name: str) -> tuple[Command, ...]:
        """Do nothing: the dataset is already mounted."""
        return ()

    def close(self, _name: str) -> tuple[Command, ...]:
        """Do nothing: the dataset stays mounted."""
        return ()

    def snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Take a snapshot."""
        return (command("zfs", "snapshot", f"{self._dataset(name)}@{label}"),)

    def remove_snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Delete a snapshot."""
        return (command("zfs", "destroy", f"{self._dataset(name)}@{label}"),)

    def rollback(
        self, name: str, label: str, newer: tuple[str, ...], _size: int
    ) -> tuple[Command, ...]:
        """Roll back to a snapshot. Raises ContainerError if that would delete newer ones."""
        if newer:
            raise ContainerError(
                f"ZFS can roll back only to the newest snapshot; newer are: {', '.join(newer)}",
                hint=f"delete them first: slipway container snapshot {name} {newer[-1]} --remove",
            )
        # -r removes the newer replication snapshots; replication continues from this snapshot.
        return (command("zfs", "rollback", "-r", f"{self._dataset(name)}@{label}"),)

    def linked_clone(self, source: str, name: str, size: int) -> tuple[Command, ...]:
        """Create a ZFS clone. Its origin snapshot is deleted together with the clone."""
        snapshot, taken = self._own_snapshot(source, name)
        return (
            *taken,
            plan_create_dataset(
                "clone",
                self._dataset(name),
                *DATASET_PROPERTIES,
                *_mountpoint(name),
                origin=snapshot,
            ),
            *self.limit(name, size),
            destructive_command(
                "zfs", "destroy", "-d", snapshot, proofs=[created_this_run(snapshot)]
            ),
        )

    def full_clone(self, source: str, name: str, size: int) -> tuple[Command, ...]:
        """Copy all files from a temporary snapshot."""
        snapshot, taken = self._own_snapshot(source, name)
        files = rootfs_dir(source) / ".zfs/snapshot" / f"{CLONE_SNAPSHOT_PREFIX}{name}"
        return (
            *taken,
            *self.create(name, size),
            plan_metered_copy("cp", "--archive", f"{files}/.", rootfs_dir(name)),
            *self.limit(name, size),
            destructive_command("zfs", "destroy", snapshot, proofs=[created_this_run(snapshot)]),
        )

    def bring_back(self, _name: str) -> tuple[Command, ...]:
        """Do nothing: a ZFS rollback is atomic."""
        return ()

    def forget_aside(self, _name: str) -> tuple[Command, ...]:
        """Do nothing: a ZFS rollback leaves no old disk."""
        return ()

    def remove(
        self, name: str, _snapshots: tuple[str, ...], proofs: Sequence[Precondition]
    ) -> tuple[Command, ...]:
        """Delete the disk and its snapshots. `proofs` verify that it is the right disk."""
        return (destructive_command("zfs", "destroy", "-r", self._dataset(name), proofs=proofs),)

    def question(self, name: str) -> tuple[str, ...]:
        """Return the command line that prints the dataset's GUID."""
        return ("zfs", "get", "-H", "-o", "value", "guid", self._dataset(name))

    def _own_snapshot(self, source: str, name: str) -> tuple[str, tuple[Command, ...]]:
        snapshot = f"{self._dataset(source)}@{CLONE_SNAPSHOT_PREFIX}{name}"
        # Only Slipway uses this name. A power cut may have left such a snapshot behind.
        left = replace(destructive_command("zfs", "destroy", snapshot, proofs=()), may_fail=True)
        return snapshot, (left, plan_create_dataset("snapshot", snapshot))

    def _dataset(self, name: str) -> str:
        return f"{self.storage.dataset}/container-{name}"


def _mountpoint(name: str) -> tuple[str, ...]:
    return ("-o", f"mountpoint={rootfs_dir(name)}")
