"""The record in a VM's definition of its snapshots, and of the volumes that no drive names. Pure.

libvirt's own snapshot metadata stays on one node, and prevents migration. This record follows the
definition through migration and failover.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated

from pydantic import Field

from agent.core.model import LenientModel
from agent.guest_model.disks import list_disks
from agent.guest_model.metadata import read_record, with_record
from agent.guest_model.vm import Vm
from agent.storage.sources import DeviceSource

RECORD = "volumes"
SnapshotName = Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9_-]{0,39}$")]


class SavedFile(LenientModel):
    """A file that a snapshot keeps at the start of a volume. `size` is in bytes."""

    volume: DeviceSource
    size: int = 0
    sha256: str = ""


class Snapshot(LenientModel):
    """A snapshot of a VM.

    Attributes:
        label: The name of the disks' own snapshots, which is never used again.
        created: Seconds since the epoch.
        media: What its CD drives held, if the snapshot records that.
        state: The VM's definition, UEFI variables and TPM state.
        complete: False while it is being created or deleted, and after that was interrupted.
    """

    name: SnapshotName
    label: Annotated[str, Field(pattern=r"^slipway-[A-Za-z0-9_-]+$")]
    created: int
    description: str = ""
    disks: tuple[DeviceSource, ...] = ()
    media: tuple[DeviceSource, ...] = ()
    state: SavedFile
    memory: SavedFile | None = None
    complete: bool = False

    @property
    def files(self) -> tuple[SavedFile, ...]:
        """What the snapshot keeps besides the disks."""
        return (self.state, self.memory) if self.memory else (self.state,)


class Link(LenientModel):
    """A linked clone's disk on a server, and its base. No file on a node names that base."""

    disk: DeviceSource
    base: DeviceSource


class VolumeRecord(LenientModel):
    """The record.

    Attributes:
        uuid: The VM that it is about. `virt-clone` copies a record to a VM that owns none of it.
        detached: Disks that are kept after they were detached, and the VM's own read-only disks.
        snapshots: Oldest first.
        rolling_back: The snapshot of an unfinished rollback. libvirt's hook then refuses a start.
    """

    uuid: str = ""
    detached: tuple[DeviceSource, ...] = ()
    snapshots: tuple[Snapshot, ...] = ()
    links: tuple[Link, ...] = ()
    rolling_back: str = ""


def read_volume_record(vm: Vm) -> VolumeRecord:
    """Return the VM's record. Raises SlipwayError if it is damaged."""
    record = read_record(vm, RECORD, VolumeRecord)
    return record if record and record.uuid == vm.uuid else VolumeRecord()


def update_volume_record(vm: Vm, **changes: object) -> Vm:
    """Set fields of the VM's record. An empty record is removed."""
    record = read_volume_record(vm).model_copy(update={**changes, "uuid": ""})
    if record == VolumeRecord():
        return with_record(vm, RECORD, None)
    return with_record(vm, RECORD, record.model_copy(update={"uuid": vm.uuid}))


def without_volume_record(vm: Vm) -> Vm:
    """Remove the record from a copy of a VM, which has none of the original's volumes."""
    return with_record(vm, RECORD, None)


def with_detached(vm: Vm, keep: Callable[[DeviceSource], bool], *added: DeviceSource) -> Vm:
    """Keep some of the detached disks in the record, and add others."""
    kept = filter(keep, read_volume_record(vm).detached)
    return update_volume_record(vm, detached=tuple(dict.fromkeys((*kept, *added))))


def with_snapshot(vm: Vm, snapshot: Snapshot) -> Vm:
    """Add a snapshot to the record, or replace the one with its name."""
    snapshots = {each.name: each for each in read_volume_record(vm).snapshots}
    return update_volume_record(vm, snapshots=(*(snapshots | {snapshot.name: snapshot}).values(),))


def without_snapshot(vm: Vm, name: str) -> Vm:
    """Remove a snapshot from the record. That also abandons an unfinished rollback to it."""
    record = read_volume_record(vm)
    return update_volume_record(
        vm,
        snapshots=tuple(each for each in record.snapshots if each.name != name),
        rolling_back="" if record.rolling_back == name else record.rolling_back,
    )


def list_recorded_sources(vm: Vm) -> tuple[DeviceSource, ...]:
    """Return the VM's volumes that no drive names: detached disks, and its snapshots' files."""
    record, attached = read_volume_record(vm), {disk.source for disk in list_disks(vm)}
    files = (file.volume for snapshot in record.snapshots for file in snapshot.files)
    return tuple(each for each in (*record.detached, *files) if each not in attached)
