"""Finds guests by VMID, which is the guest's number.

These functions read the cluster store each time, so they are current, and belong in a worker.
"""

from __future__ import annotations

from dataclasses import dataclass
from http import HTTPStatus
from typing import Literal

from agent.access.rights import read_rights
from agent.api.errors import ApiError
from agent.api.inventory import call_as_reader
from agent.core.caller import Role, current_caller
from agent.core.operation import Request
from agent.guests.numbers.model import NumberedGuest
from agent.guests.numbers.operations import (
    NumberRequest,
    find_numbered_guest,
    list_guest_numbers,
    list_used_numbers,
)
from agent.ownership.keys import GuestKind

# A guest's kind, as paths and answers name it.
GuestType = Literal["qemu", "lxc"]
GUEST_TYPES: dict[GuestKind, GuestType] = {"vm": "qemu", "container": "lxc"}
GUEST_KINDS: dict[GuestType, GuestKind] = {"qemu": "vm", "lxc": "container"}


@dataclass(frozen=True)
class GuestRef:
    """A guest, and the node that has it now."""

    vmid: int
    kind: GuestKind
    name: str
    key: str
    node: str

    @property
    def type(self) -> GuestType:
        """The guest's kind, as paths and answers name it."""
        return GUEST_TYPES[self.kind]


def list_guests() -> list[GuestRef]:
    """Return the guests that the caller may see, by VMID. Raises SlipwayError."""
    rights, caller = read_rights(), current_caller()
    numbered = call_as_reader(list_guest_numbers, Request())
    guests = map(_make_reference, numbered)
    return [x for x in guests if rights.role_for_guest(caller, x.key) >= Role.VIEWER]


def find_guest(vmid: int, kind: GuestKind | None = None, node: str | None = None) -> GuestRef:
    """Return the guest with this VMID, which must have the kind and node that are given.

    Raises ApiError if there is none, or if the caller may not see it.
    """
    guest, caller = (
        call_as_reader(find_numbered_guest, NumberRequest(number=vmid)),
        current_caller(),
    )
    if guest and read_rights().role_for_guest(caller, guest.key) < Role.VIEWER:
        message = f"Permission check failed: {caller.name} has no role on the guest {vmid}"
        raise ApiError(HTTPStatus.FORBIDDEN, message)
    if guest and kind in (None, guest.kind) and node in (None, guest.node):
        return _make_reference(guest)
    what = {"vm": "VM", "container": "container", None: "guest"}[kind]
    where = f" on node {node}" if node else ""
    # Clients match the end of this text.
    raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"{what} {vmid}{where} does not exist")


def require_free(vmid: int) -> None:
    """Raise ApiError if the VMID is in use. Only a request's field `number` reserves it."""
    if vmid in call_as_reader(list_used_numbers, Request()):
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"VM {vmid} already exists")


def _make_reference(guest: NumberedGuest) -> GuestRef:
    return GuestRef(guest.number, guest.kind, guest.name, guest.key, guest.node)
