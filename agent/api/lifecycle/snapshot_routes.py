"""The routes for the snapshots of guests."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from agent.api.errors import invalid
from agent.api.guests import GuestRef
from agent.api.lifecycle.guest import GuestParameters, start_guest_task
from agent.api.notices import NoEffect
from agent.api.parameters import Flag
from agent.api.routing import route
from agent.api.steps import Step
from agent.api.unreadable import read_or_substitute
from agent.core.caller import Role
from agent.guest_model.lxc.model import SNAPSHOT_NAME_PATTERN
from agent.guest_model.volume_record import SnapshotName
from agent.guests.container import model as container
from agent.guests.container import operations as containers
from agent.guests.metadata import Description
from agent.guests.vm.model import VmQuery
from agent.guests.vm.snapshots import model as vm
from agent.guests.vm.snapshots import operations as vms
from agent.runtime.dispatch.router import call

SNAPSHOTS = "/nodes/{node}/{type:qemu|lxc}/{vmid}/snapshot"
# The last entry of a list, which stands for the guest's present state.
CURRENT = "current"
Row = dict[str, str | int]


class CreateParameters(GuestParameters):
    """A new snapshot."""

    snapname: SnapshotName
    description: Annotated[Description, Field(max_length=vm.MAX_DESCRIPTION_CHARACTERS)] = ""
    vmstate: Flag = Field(False, description="Also save the memory of a running VM.")


class SnapshotParameters(GuestParameters):
    """An existing snapshot."""

    snapname: str = Field(pattern=f"^{SNAPSHOT_NAME_PATTERN.pattern}$")


class RollbackParameters(SnapshotParameters):
    """A rollback."""

    start: Flag = Field(False, description="Start the guest afterwards.")


class DeleteParameters(SnapshotParameters):
    """A snapshot to delete."""

    force: Annotated[Flag, NoEffect("the deletion fails if the storage fails", ("0",))] = Field(
        False, description="A snapshot that a disk lacks is deleted in any case."
    )


@route("GET", SNAPSHOTS)
def list_snapshots(params: GuestParameters) -> list[Row]:
    """List a guest's snapshots, oldest first, and then the entry `current`."""
    rows = read_or_substitute(lambda: _read_rows(params.find_guest()), lambda _reason: list[Row]())
    rows.append({"name": CURRENT, "description": ""})
    for parent, row in zip(rows, rows[1:], strict=False):
        row["parent"] = parent["name"]
    return rows


def _read_rows(guest: GuestRef) -> list[Row]:
    if guest.kind == "container":
        found = call(containers.list_container_snapshots, container.ContainerQuery(name=guest.name))
        return [
            {"name": x.name, "description": x.description, "snaptime": x.created} for x in found
        ]
    rows: list[Row] = []
    for each in call(vms.list_snapshots, VmQuery(name=guest.name)):
        rows.append({"name": each.name, "description": each.description, "snaptime": each.created})
        rows[-1]["vmstate"] = int(each.memory)
        if not each.complete:
            rows[-1]["snapstate"] = "prepare"
    return rows


@route("POST", SNAPSHOTS, Role.ADMINISTRATOR)
def create_snapshot(params: CreateParameters) -> str:
    """Take a snapshot of a guest, which may be running."""
    if params.snapname == CURRENT:
        raise invalid("snapname", f"the name {CURRENT} is reserved")
    if params.vmstate and params.type == "lxc":
        raise invalid("vmstate", "the memory of a container cannot be saved")
    guest = params.find_guest()
    values = {"name": guest.name, "snapshot": params.snapname, "description": params.description}
    if guest.kind == "vm":
        request = vm.CreateRequest(**values, memory=params.vmstate)
        return start_guest_task(guest, "snapshot", (vms.take_snapshot, request))
    step = (containers.create_snapshot, container.CreateSnapshotRequest(**values))
    return start_guest_task(guest, "snapshot", step)


@route("POST", f"{SNAPSHOTS}/{{snapname}}/rollback", Role.ADMINISTRATOR)
def roll_back_guest(params: RollbackParameters) -> str:
    """Power a guest off, and discard everything that it has written since a snapshot."""
    guest = params.find_guest()
    values = {"name": guest.name, "snapshot": params.snapname}
    if guest.kind == "vm":
        request = vm.RollbackRequest(**values, start=params.start)
        return start_guest_task(guest, "rollback", (vms.roll_back_vm, request))
    steps: list[Step] = [
        (containers.roll_back_to_snapshot, container.RollbackRequest(**values, force=True))
    ]
    if params.start:
        steps.append((containers.boot_container, container.ContainerRequest(name=guest.name)))
    return start_guest_task(guest, "rollback", *steps)


@route("DELETE", f"{SNAPSHOTS}/{{snapname}}", Role.ADMINISTRATOR)
def delete_snapshot(params: DeleteParameters) -> str:
    """Delete a snapshot of a guest."""
    guest = params.find_guest()
    values = {"name": guest.name, "snapshot": params.snapname}
    if guest.kind == "vm":
        step: Step = (vms.remove_snapshot, vm.SnapshotRequest(**values))
    else:
        step = (containers.delete_snapshot, container.SnapshotRequest(**values))
    return start_guest_task(guest, "delsnapshot", step)
