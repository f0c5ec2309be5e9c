"""Containers' disks as ZFS datasets, mounted where LXC looks for them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from agent.core.commands import THIS_RUN, Command, command, destroy, make
from agent.core.proofs import Proof, proof
from agent.guests.containers.model import OWN_SNAPSHOT, ContainerError, rootfs_of
from agent.node.storage import Zfs

# What systemd's journal and capabilities of files need.
PROPERTIES = ("-o", "acltype=posixacl", "-o", "xattr=sa")
MARK = "slipway:run"


@dataclass(frozen=True)
class ZfsVolumes:
    """Datasets container-NAME below the storage's dataset."""

    storage: Zfs
    copies_live = True

    def rootfs(self, name: str) -> str:
        """ZFS mounts the dataset."""
        return f"dir:{rootfs_of(name)}"

    def path(self, name: str) -> Path:
        """Where the files are, while it is open."""
        return rootfs_of(name)

    def disk(self, name: str) -> str:
        """Its dataset."""
        return self._dataset(name)

    def create(self, name: str, _size: int) -> tuple[Command, ...]:
        """A new dataset, as large as the pool until it is limited."""
        return (_make("create", self._dataset(name), *PROPERTIES, *_place(name)),)

    def limit(self, name: str, size: int) -> tuple[Command, ...]:
        """Set the quota. Near it ZFS writes a few files a second: a disk too small for a template
        would take hours to say so.
        """
        return (command("zfs", "set", f"refquota={size}", self._dataset(name)),)

    def open(self, _name: str) -> tuple[Command, ...]:
        """It is mounted already."""
        return ()

    def close(self, _name: str) -> tuple[Command, ...]:
        """It stays mounted."""
        return ()

    def snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """A snapshot."""
        return (command("zfs", "snapshot", f"{self._dataset(name)}@{label}"),)

    def remove_snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Remove a snapshot."""
        return (command("zfs", "destroy", f"{self._dataset(name)}@{label}"),)

    def rollback(
        self, name: str, label: str, newer: tuple[str, ...], _size: int
    ) -> tuple[Command, ...]:
        """Go back. Raises ContainerError where ZFS would destroy newer snapshots."""
        if newer:
            raise ContainerError(
                f"ZFS goes back to the newest snapshot only; newer are: {', '.join(newer)}",
                hint=f"remove them first: slipway container snapshot {name} {newer[-1]} --remove",
            )
        # -r removes the newer replication snapshots; replication continues from this snapshot.
        return (command("zfs", "rollback", "-r", f"{self._dataset(name)}@{label}"),)

    def linked_clone(self, source: str, name: str, size: int) -> tuple[Command, ...]:
        """A clone; the snapshot below it goes when the clone goes."""
        snapshot, taken = self._own_snapshot(source, name)
        return (
            *taken,
            _make("clone", self._dataset(name), *PROPERTIES, *_place(name), origin=snapshot),
            *self.limit(name, size),
            destroy("zfs", "destroy", "-d", snapshot, proofs=[_made_now(snapshot)]),
        )

    def full_clone(self, source: str, name: str, size: int) -> tuple[Command, ...]:
        """A copy of all files of a moment."""
        snapshot, taken = self._own_snapshot(source, name)
        files = rootfs_of(source) / ".zfs/snapshot" / f"{OWN_SNAPSHOT}{name}"
        return (
            *taken,
            *self.create(name, size),
            command("cp", "--archive", f"{files}/.", rootfs_of(name)),
            *self.limit(name, size),
            destroy("zfs", "destroy", snapshot, proofs=[_made_now(snapshot)]),
        )

    def bring_back(self, _name: str) -> tuple[Command, ...]:
        """ZFS goes back in one step."""
        return ()

    def forget_aside(self, _name: str) -> tuple[Command, ...]:
        """Nothing was set aside."""
        return ()

    def remove(
        self, name: str, _snapshots: tuple[str, ...], proofs: Sequence[Proof]
    ) -> tuple[Command, ...]:
        """Remove the dataset and its snapshots."""
        return (destroy("zfs", "destroy", "-r", self._dataset(name), proofs=proofs),)

    def question(self, name: str) -> tuple[str, ...]:
        """ZFS' own name of the dataset, which no other ever gets."""
        return ("zfs", "get", "-H", "-o", "value", "guid", self._dataset(name))

    def _own_snapshot(self, source: str, name: str) -> tuple[str, tuple[Command, ...]]:
        snapshot = f"{self._dataset(source)}@{OWN_SNAPSHOT}{name}"
        # Nobody else's: a power cut may have left it.
        left = replace(destroy("zfs", "destroy", snapshot, proofs=()), may_fail=True)
        return snapshot, (left, _make("snapshot", snapshot))

    def _dataset(self, name: str) -> str:
        return f"{self.storage.dataset}/container-{name}"


def _make(verb: str, made: str, *options: str, origin: str = "") -> Command:
    words = ("zfs", verb, "-o", f"{MARK}={THIS_RUN}", *options, *([origin] if origin else []), made)
    return make(*words, undo=("zfs", "destroy", "-r", made), mine=_made_now(made))


def _made_now(made: str) -> Proof:
    return proof("zfs", "get", "-H", "-o", "value", MARK, made, says=THIS_RUN)


def _place(name: str) -> tuple[str, ...]:
    return ("-o", f"mountpoint={rootfs_of(name)}")
