"""The requests and results of the operations on a VM's disks."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import Field

from agent.core.model import LenientModel
from agent.core.request_fields import OPEN, Open, Option
from agent.guest_model.disks import Bus
from agent.guest_model.drives import DriveOptions, Slot
from agent.guests.model import GuestName
from agent.guests.vm.model import DiskBytes, NewDisk, StorageName, VmRequest, VolumeNaming

VolumeName = Annotated[str, Field(min_length=1, max_length=4096)]
_BUS = Option("default: that of the first disk")
_SLOT = Option("its place in the REST API and in --boot-order, such as scsi1", "SLOT")


class AddRequest(VmRequest, NewDisk):
    """A new disk. By default it has the storage and bus of the VM's first disk."""

    bus: Annotated[Bus | None, OPEN, _BUS] = None
    slot: Annotated[Slot | None, OPEN, _SLOT] = None


class VolumeRequest(VmRequest):
    """A volume: STORAGE/NAME, /dev/disk/by-id/NAME, or a detached disk as the list shows it."""

    # The operations accept only one of the VM's own detached disks from a pool's user.
    volume: Open[VolumeName]


class AttachRequest(VolumeRequest):
    """An existing volume. Unless it is a detached disk, its name's ending implies its format."""

    bus: Annotated[Bus | None, OPEN, _BUS] = None
    format: Annotated[
        Literal["raw", "qcow2"] | None,
        OPEN,
        Option("default: qcow2 if the name ends so, otherwise raw"),
    ] = None
    slot: Annotated[Slot | None, OPEN, _SLOT] = None
    options: Open[DriveOptions | None] = None


class ReassignRequest(VolumeRequest):
    """A detached disk, and the VM of the same node that gets it."""

    to: GuestName
    bus: Annotated[Bus | None, _BUS] = None


class DiskRequest(VmRequest):
    """A disk, by its target, such as "vda"."""

    disk: Annotated[str, Field(pattern=r"^[a-z]+[0-9]*$", max_length=32), OPEN]


class DetachRequest(DiskRequest):
    """A disk to detach. With `for_deletion`, one that snapshots keep from deletion is refused."""

    for_deletion: Open[bool] = False


class SetDiskRequest(DiskRequest):
    """Whether backups contain the disk."""

    backup: Open[bool]


class ResizeRequest(DiskRequest):
    """The disk's new size; or, with `relative`, the bytes to add."""

    size_bytes: Open[DiskBytes]
    relative: Open[bool] = False


class MoveRequest(DiskRequest, VolumeNaming):
    """The disk's new storage. With `keep_source`, the old volume stays as a detached disk."""

    storage: Open[StorageName]
    keep_source: Annotated[bool, OPEN, Option("keep the old volume as a detached disk")] = False


class DiskRow(LenientModel):
    """A disk of a VM.

    Attributes:
        target: Empty for a detached disk.
        size_bytes: None if the volume is missing or cannot be read.
        state: "attaching" and "detaching" take effect at the VM's next start.
        backup: Backups contain the disk.
    """

    target: str
    bus: str
    volume: str
    storage: str
    format: str
    size_bytes: int | None
    shared: bool
    state: Literal["attached", "attaching", "detaching", "detached"]
    backup: bool = False
