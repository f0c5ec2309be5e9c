"""The requests that name a VM."""

from __future__ import annotations

from agent.core.operation import ChangeRequest, Request
from agent.guests.definitions.owner import locate_guest
from agent.guests.model import GuestName


class VmQuery(Request):
    """Names a VM to read."""

    name: GuestName


class VmRequest(ChangeRequest):
    """Names a VM to change."""

    name: GuestName


def locate_vm(request: VmQuery | VmRequest) -> str:
    """Return the member that has the VM; this is the `locate` of an operation."""
    return locate_guest(request.name, "vm")
