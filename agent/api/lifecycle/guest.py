"""Finds the guest that a path names, checks its state, and starts its tasks."""

from __future__ import annotations

from http import HTTPStatus
from typing import Annotated

from pydantic import AfterValidator, Field

from agent.api.errors import ApiError
from agent.api.guests import GUEST_KINDS, GuestRef, GuestType, find_guest
from agent.api.inventory import call_as_reader
from agent.api.notices import EITHER, NoEffect
from agent.api.parameters import Flag, NodeParameters, Parameters, Vmid
from agent.api.steps import Step
from agent.api.tasks import start_task
from agent.core.operation import Request
from agent.guests.operations import ActivityQuery, GuestActivity, read_guest_activity
from agent.ha.replication.operations import list_replicas
from agent.ownership.owner import list_members


def _check_off(value: bool) -> bool:
    if value:
        raise ValueError("Slipway supports only 0")
    return value


# An option that clients send with its default, and that Slipway cannot switch on.
Off = Annotated[Flag, AfterValidator(_check_off)]


class GuestParameters(NodeParameters):
    """The parameters of a route below /nodes/{node}/{type}/{vmid}."""

    type: GuestType
    vmid: Vmid

    def find_guest(self) -> GuestRef:
        """Return the guest. Raises ApiError."""
        return find_guest(self.vmid, GUEST_KINDS[self.type], self.node)


class DeletionOptions(Parameters):
    """The options for deleting a guest of either kind."""

    purge: Flag = Field(False, description="Also delete an HA-managed or replicated guest.")
    destroy_unreferenced_disks: Annotated[
        Flag, NoEffect("each of a guest's disks is attached or unused, and so is deleted", EITHER)
    ] = Field(False, alias="destroy-unreferenced-disks")


def read_activity(guest: GuestRef) -> GuestActivity:
    """Return whether a guest is active now. The inventory may be some seconds old."""
    return call_as_reader(read_guest_activity, ActivityQuery(name=guest.name, kind=guest.kind))


def refuse(guest: GuestRef, state: str) -> ApiError:
    """Return the error for a guest in the wrong state. Clients match its beginning and its end."""
    label = "VM" if guest.kind == "vm" else "CT"
    return ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"{label} {guest.vmid} {state}")


def refuse_stopped(guest: GuestRef) -> ApiError:
    """Return the error for a guest that would have to run."""
    return refuse(guest, "is not running" if guest.kind == "vm" else "not running")


def require_purge(guest: GuestRef, *, is_ha_managed: bool) -> None:
    """Raise ApiError if deleting the guest would also remove its HA resource or its replication."""
    if is_ha_managed:
        # Clients repeat the request with purge=1 if they find these words.
        raise refuse(guest, "is used in HA resources and purge parameter not set")
    jobs = call_as_reader(list_replicas, Request()).jobs if list_members() else ()
    if any(job.guest == guest.name for job in jobs):
        raise refuse(guest, "is replicated; to delete it with its replicas, set purge=1")


def start_guest_task(guest: GuestRef, verb: str, *steps: Step, node: str = "") -> str:
    """Start a task of a type such as qmstart or vzstart, by default on the guest's node."""
    kind = ("qm" if guest.kind == "vm" else "vz") + verb
    return start_task(kind, guest.vmid, node or guest.node, steps)
