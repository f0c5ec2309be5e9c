"""The requests and results of the operations on a VM's snapshots."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.request_fields import OPEN, Open, Option
from agent.guest_model.volume_record import Snapshot, SnapshotName, read_volume_record
from agent.guests.metadata import Description
from agent.guests.vm.definition import VmState
from agent.guests.vm.model import StorageName, VmRequest

# The record is part of the definition, whose size is limited in a cluster.
MAX_SNAPSHOTS = 32
MAX_DESCRIPTION_CHARACTERS = 200


class SnapshotRequest(VmRequest):
    """A snapshot of a VM."""

    snapshot: Open[SnapshotName]


class CreateRequest(SnapshotRequest):
    """A new snapshot."""

    description: Annotated[
        Description,
        Field(max_length=MAX_DESCRIPTION_CHARACTERS),
        OPEN,
        Option("what it is for", "TEXT"),
    ] = ""
    memory: Annotated[bool, OPEN, Option("also save a running VM's memory")] = False
    state_storage: Annotated[
        StorageName | None,
        OPEN,
        Option(
            "storage for the memory, definition and firmware state; default: that of the disks",
            "STORAGE",
        ),
    ] = None


class RollbackRequest(SnapshotRequest):
    """A rollback.

    Attributes:
        start: Start the VM afterwards. With a snapshot's memory, it continues in any case.
    """

    start: Annotated[bool, OPEN, Option("start the VM afterwards")] = False
    disks_only: Annotated[
        bool, OPEN, Option("keep the current definition and firmware state, and restore no memory")
    ] = False


class SnapshotRow(LenientModel):
    """A snapshot. `created` is in seconds since the epoch. An incomplete one is not usable."""

    name: str
    created: int
    description: str
    memory: bool
    complete: bool


def find_snapshot(vm: VmState, name: str) -> Snapshot:
    """Return a snapshot of the VM. Raises SlipwayError."""
    for snapshot in read_volume_record(vm.stored).snapshots:
        if snapshot.name == name:
            return snapshot
    raise SlipwayError(
        f"the VM {vm.name} has no snapshot {name}",
        hint=f"To list its snapshots, run: slipway vm snapshot {vm.name}",
        code=ErrorCode.NOT_FOUND,
    )
