"""Finds the guest that a path names, checks its state, and starts its tasks."""

from __future__ import annotations

from http import HTTPStatus
from typing import Annotated

from pydantic import AfterValidator

from agent.api.errors import ApiError
from agent.api.guests import GUEST_KINDS, GuestRef, GuestType, find_guest
from agent.api.inventory import call_as_reader
from agent.api.parameters import Flag, NodeParameters, Vmid
from agent.api.steps import Step
from agent.api.tasks import start_task
from agent.guests.operations import ActivityQuery, GuestActivity, read_guest_activity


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


def start_guest_task(guest: GuestRef, verb: str, *steps: Step, node: str = "") -> str:
    """Start a task of a type such as qmstart or vzstart, by default on the guest's node."""
    kind = ("qm" if guest.kind == "vm" else "vz") + verb
    return start_task(kind, guest.vmid, node or guest.node, steps)
