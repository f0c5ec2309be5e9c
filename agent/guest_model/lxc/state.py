"""The state of a container and its disks, from which operations are planned."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from agent.core.command_plan import Command
from agent.core.preconditions import Precondition
from agent.guest_model.lxc.model import ContainerDisk, ContainerMetadata
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.storage.volumes.file_systems import FileSystemVolume
from agent.storage.volumes.model import VolumeInfo

RUNNING, STOPPED, FROZEN = "RUNNING", "STOPPED", "FROZEN"
INCOMPLETE = "INCOMPLETE"


@dataclass(frozen=True)
class DiskState:
    """The current state of one disk.

    Attributes:
        name: The name by which `volumes` knows the disk.
        snapshots: Their names, oldest first.
        identity: The disk's unique id.
        aside: Whether an interrupted rollback has left a renamed disk.
        is_open: Whether the node has mounted it, usually because the container runs.
    """

    disk: ContainerDisk
    name: str
    volumes: ContainerVolumes
    snapshots: tuple[str, ...] = ()
    exists: bool = True
    identity: str = ""
    aside: bool = False
    is_open: bool = False

    @property
    def volume(self) -> FileSystemVolume:
        """Its volume."""
        return self.volumes[self.name]

    @property
    def info(self) -> VolumeInfo:
        """The state of its volume, with the recorded size."""
        return VolumeInfo(self.disk.size_bytes, self.identity, self.snapshots)

    @property
    def path(self) -> Path:
        """The directory of the files while the disk is open."""
        return self.volume.path

    def plan_open(self) -> tuple[Command, ...]:
        """Plan to make the files accessible at `path`, until `plan_close`."""
        return () if self.is_open else self.volume.plan_open()

    def plan_close(self) -> tuple[Command, ...]:
        """Plan to revert `plan_open`."""
        return () if self.is_open else self.volume.plan_close()

    def plan_grow(self, size: int) -> tuple[Command, ...]:
        """Plan to enlarge the disk and its file system."""
        return self.volume.plan_grow(self.info, size, is_open=self.is_open)

    def plan_trim(self) -> tuple[Command, ...]:
        """Plan to return the space of deleted files, unless the storage does that itself."""
        trim = self.volume.plan_trim()
        return trim and (*self.plan_open(), *trim, *self.plan_close())

    def plan_bring_back(self) -> tuple[Command, ...]:
        """Plan to restore the old disk if a rollback was interrupted before the new one existed."""
        return self.volume.plan_bring_back() if self.aside and not self.exists else ()

    def plan_clean_up_rollback(self) -> tuple[Command, ...]:
        """Plan to clean up an interrupted rollback: delete the old disk if the new one exists."""
        if self.aside and self.exists:
            return self.volume.plan_delete_replaced()
        return self.plan_bring_back()

    def require_unchanged(self) -> Precondition:
        """Require that the disk has not been replaced since the plan was made."""
        return self.volume.require_unchanged(self.info)

    def plan_delete(self, *preconditions: Precondition) -> tuple[Command, ...]:
        """Plan to delete the disk and its snapshots, if it exists."""
        if not (self.exists or self.aside):
            return ()
        same = (*preconditions, self.require_unchanged())
        return *self.plan_clean_up_rollback(), *self.volume.plan_remove(self.snapshots, same)


@dataclass(frozen=True)
class ContainerState:
    """The current state of a container on this node.

    Attributes:
        configuration: Its LXC configuration; empty if its creation was interrupted.
        state: Its LXC state, or `INCOMPLETE`.
        snapshots, has_disk, disk, aside, is_open: The state of its root disk, as in DiskState.
        extras: Its other disks.
        copy: The file that has its configuration, unless that is in its own directory.
    """

    name: str
    record: ContainerMetadata
    configuration: str
    state: str
    snapshots: tuple[str, ...] = ()
    has_disk: bool = True
    disk: str = ""
    aside: bool = False
    is_open: bool = False
    extras: tuple[DiskState, ...] = ()
    copy: Path | None = None

    @property
    def is_active(self) -> bool:
        """Whether the container has processes, even frozen ones."""
        return self.state not in (STOPPED, INCOMPLETE)

    def list_disks(self, volumes: ContainerVolumes) -> tuple[DiskState, ...]:
        """Return all disks, beginning with the root disk, whose backend is `volumes`."""
        root = self.record.root
        values = (self.snapshots, self.has_disk, self.disk, self.aside, self.is_open)
        return DiskState(root, root.name_for(self.name), volumes, *values), *self.extras

    def list_attached(self, volumes: ContainerVolumes) -> tuple[DiskState, ...]:
        """Return the disks that the container mounts, beginning with the root disk."""
        return tuple(each for each in self.list_disks(volumes) if each.disk.path)
