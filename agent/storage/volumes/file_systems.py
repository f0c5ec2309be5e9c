"""The volumes that hold a container's files, and what their drivers have in common."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NoReturn, Self

from agent.core.command_plan import (
    Command,
    command,
    destructive_command,
    plan_create_with_undo,
    plan_described_call,
    run_plan,
)
from agent.core.errors import ContainerError
from agent.core.preconditions import Precondition, require_output
from agent.core.process import Argument, run
from agent.storage.sources import DeviceSource
from agent.storage.volumes.model import Ability, Commands, Image, Volume, VolumeInfo

# The prefix of the snapshots that Slipway takes for clones.
CLONE_SNAPSHOT_PREFIX = "slipway-clone-"

# On every storage, a volume's name has this prefix.
PREFIX = "container-"
# The disk and the label of each snapshot, oldest first.
Snapshots = list[tuple[str, str]]


@dataclass(frozen=True, kw_only=True)
class FileSystemVolume(Volume):
    """A file system, which `plan_allocate` and `plan_open` make accessible at `path`.

    The container records its size, so `inspect` reports none, and a rollback keeps the size that
    it is given. What the storage cannot do raises ContainerError.
    """

    path: Path

    @property
    def stored_name(self) -> str:
        """Its name on the storage."""
        return PREFIX + self.name

    @property
    @abstractmethod
    def location(self) -> str:
        """Its device, directory, file or dataset."""

    @property
    def source(self) -> DeviceSource:
        return DeviceSource(self.location)

    @property
    def lxc_source(self) -> str:
        """The value of lxc.rootfs.path."""
        return f"dir:{self.path}"

    @property
    def can_link(self) -> bool:
        """Whether the storage clones it at one moment, also while it is in use."""
        return Ability.LINK not in self.lacks

    @property
    @abstractmethod
    def identity_argv(self) -> tuple[str, ...]:
        """The command line that prints its unique id, and fails if it does not exist."""

    @abstractmethod
    def exists(self) -> bool:
        """Return whether it exists. Raises SlipwayError."""

    def read_identity(self) -> str:
        """Return the stable part of the output of `identity_argv`. Raises SlipwayError."""
        return " ".join(run(self.identity_argv).stdout.split())

    def list_snapshots(self) -> tuple[str, ...]:
        """Return the labels of its snapshots, oldest first. Raises SlipwayError."""
        return tuple(label for name, label in self.list_storage_snapshots() if name == self.name)

    @abstractmethod
    def list_storage_snapshots(self) -> Snapshots:
        """Return the snapshots of all such volumes on its storage. Raises SlipwayError."""

    def inspect(self) -> VolumeInfo | None:
        return VolumeInfo(0, self.read_identity(), self.list_snapshots()) if self.exists() else None

    def require_unchanged(self, seen: VolumeInfo) -> Precondition:
        """Require that the volume has not been replaced since it was inspected."""
        return require_output(
            self.identity_argv, contains=seen.identity, otherwise="the disk was replaced"
        )

    def plan_limit(self, size: int) -> Commands:
        """Limit a new volume to its size after it was filled, unless `plan_allocate` has."""
        return ()

    def plan_close(self) -> Commands:
        """Revert `plan_open`."""
        return ()

    def plan_fill(self, image: Image, size: int, text: str = "") -> Commands:
        self._refuse("cannot be a copy of an image")

    def plan_copy(self, base: FileSystemVolume, size: int) -> Commands:
        """Create the volume as an independent copy of another on its storage. It is not opened."""
        self._refuse("is not copied as a whole")

    def plan_grow(self, seen: VolumeInfo, size: int, *, is_open: bool = False) -> Commands:
        """Enlarge the volume and its file system, which a container may be using."""
        grow = self.plan_grow_file_system()
        steps = grow if is_open else (*self.plan_open(), *grow, *self.plan_close())
        return *self.plan_extend(size), *steps

    @abstractmethod
    def plan_extend(self, size: int) -> Commands:
        """Enlarge the device or the quota. It never shrinks a device."""

    def plan_grow_file_system(self) -> Commands:
        """Make the file system of an open volume use all of its device."""
        return ()

    def plan_trim(self) -> Commands:
        """Return the space of deleted files to the storage. The volume is open."""
        return ()

    @abstractmethod
    def plan_rename(self, new: Self, snapshots: Sequence[str]) -> Commands:
        """Rename these snapshots, and then the volume, which is not in use."""

    def plan_delete(self, seen: VolumeInfo) -> Commands:
        return self.plan_remove(seen.snapshots, [self.require_unchanged(seen)])

    @abstractmethod
    def plan_remove(
        self, snapshots: Sequence[str], preconditions: Sequence[Precondition]
    ) -> Commands:
        """Delete the volume and these snapshots. `preconditions` identify the volume."""

    def has_replaced(self) -> bool:
        """Return whether an interrupted rollback has left the old volume under another name."""
        return False

    def plan_bring_back(self) -> Commands:
        """Restore the volume that an interrupted rollback has renamed."""
        return ()

    def plan_delete_replaced(self) -> Commands:
        """Delete the volume that a rollback has replaced, if the new one exists."""
        return ()

    def _plan_trim_device(self) -> Commands:
        """ext4 trims only the blocks whose release is in the journal."""
        return command("sync", "--file-system", self.path), command("fstrim", self.path)

    def _plan_restore_size(self, size: int, measure: Callable[[], int]) -> Command:
        """The volume may have been enlarged since the snapshot to which it has returned."""

        def restore() -> None:
            if measure() < size:
                run_plan(self.plan_grow(VolumeInfo(0, ""), size))

        return plan_described_call(restore, f"grow {self.location} if it has under {size} bytes")

    def _refuse(self, what: str) -> NoReturn:
        raise ContainerError(
            f"{self.location} {what}, because it is {self.description}",
            hint="For the storages that can do this, see the manual's page on storage.",
        )


@dataclass(frozen=True, kw_only=True)
class SiblingSnapshots(FileSystemVolume):
    """A volume whose snapshots are volumes named NAME.LABEL. A rollback replaces it by a clone."""

    @abstractmethod
    def _rename_argv(self, new: Self) -> tuple[str, ...]:
        """Return the command line that renames the volume, and fails if the new name exists."""

    @abstractmethod
    def _delete_argv(self, *others: Self) -> tuple[str, ...]:
        """Return the command line that deletes the volume, and others."""

    def _sibling(self, ending: str) -> Self:
        return replace(self, name=self.name + ending)

    @property
    def _replaced(self) -> Self:
        return self._sibling("+old")

    def _plan_move(self, new: Self) -> Command:
        return plan_create_with_undo(*self._rename_argv(new), undo=new._rename_argv(self))

    def plan_rename(self, new: Self, snapshots: Sequence[str]) -> Commands:
        ends = (*(f".{label}" for label in snapshots), "")
        return tuple(self._sibling(end)._plan_move(new._sibling(end)) for end in ends)

    def plan_delete_snapshot(self, seen: VolumeInfo, label: str) -> Commands:
        return (command(*self._sibling(f".{label}")._delete_argv()),)

    def plan_rollback(self, seen: VolumeInfo, label: str) -> Commands:
        """All snapshots are kept."""
        clone = self.plan_link(self._sibling(f".{label}"), seen.size)
        return self._plan_move(self._replaced), *clone, *self.plan_delete_replaced()

    def has_replaced(self) -> bool:
        return self._replaced.exists()

    def plan_bring_back(self) -> Commands:
        return (command(*self._replaced._rename_argv(self)),)

    def plan_delete_replaced(self) -> Commands:
        there = require_output(
            *self.identity_argv, contains="", otherwise="the new disk does not exist"
        )
        gone = destructive_command(*self._replaced._delete_argv(), preconditions=[there])
        return (replace(gone, final=True),)

    def plan_remove(
        self, snapshots: Sequence[str], preconditions: Sequence[Precondition]
    ) -> Commands:
        argv = self._delete_argv(*(self._sibling(f".{label}") for label in snapshots))
        return (destructive_command(*argv, preconditions=preconditions),)


def temporary_snapshot_name(source: str, name: str) -> str:
    """Return the name of the temporary snapshot that a full clone is copied from.

    No container's disk has such a name, nor one that a rollback has renamed (+old). An existing one
    is therefore a leftover of a power cut.
    """
    return f"{source}+for-{name}"


def plan_delete_leftover(*argv: Argument) -> Command:
    """Plan to delete a temporary snapshot that a power cut may have left."""
    return replace(destructive_command(*argv, preconditions=()), may_fail=True)


def parse_snapshots(names: Iterable[str], separator: str = ".") -> Snapshots:
    """Return the snapshots among the names of a storage's volumes."""
    parts = (x.removeprefix(PREFIX).partition(separator) for x in names if x.startswith(PREFIX))
    return [(name, label) for name, _, label in parts if label]
