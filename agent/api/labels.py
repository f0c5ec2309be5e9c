"""For clients, a guest's name is a label, which can always change and need not be unique.

The guest gets the label as its own name if that is possible. Otherwise the label is only recorded.
"""

from __future__ import annotations

from collections.abc import Callable

from agent.api.errors import ApiError
from agent.api.guests import require_free
from agent.api.steps import Step
from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.spellings import spell_label
from agent.guests.container import model as container
from agent.guests.container.operations import change_settings, rename_container
from agent.guests.vm import model as vm
from agent.guests.vm.operations import change_vm_settings, rename_stopped_vm
from agent.ownership.keys import GuestKind
from agent.runtime.dispatch.router import call

# This leaves room for a VMID in a container's name.
MAX_STEM_CHARACTERS = 50


def make_unique_name(label: str, vmid: int) -> str:
    """Return the name of a guest whose label another guest has as its name."""
    return f"{label[:MAX_STEM_CHARACTERS]}-{vmid}"


def start_creation(label: str, vmid: int, start: Callable[[str], str]) -> str:
    """Call `start` with the new guest's name, and return its UPID.

    Starting the task reserves the name and the VMID, so the VMID is looked up only after a failure.
    """
    try:
        return start(label)
    except (SlipwayError, ApiError) as error:
        require_free(vmid)
        if isinstance(error, ApiError) or error.code is not ErrorCode.CONFLICT:
            raise
    return start(make_unique_name(label, vmid))


def plan_label(kind: GuestKind, name: str, label: str) -> list[Step]:
    """Return the step that labels a new guest, unless the label is its name."""
    return [] if label == name else [_plan_record(kind, name, spell_label(name, label))]


def plan_name_change(kind: GuestKind, name: str, old: str, new: str) -> list[Step]:
    """Return the steps that change a guest's label from `old` to `new`. Raises SlipwayError."""
    if new in (old, name):
        return [] if new == old else [_plan_record(kind, name, spell_label(name, new))]
    rename: Step = (rename_container, container.RenameRequest(name=name, new=new))
    if kind == "vm":
        rename = (rename_stopped_vm, vm.RenameRequest(name=name, new=new))
    try:
        call(rename[0], rename[1].model_copy(update={"dry_run": True}))
    except SlipwayError as error:
        if error.code is not ErrorCode.CONFLICT:
            raise
        return plan_label(kind, name, new)
    return [*plan_name_change(kind, name, old, name), rename]


def _plan_record(kind: GuestKind, name: str, spellings: dict[str, str | None]) -> Step:
    if kind == "vm":
        return change_vm_settings, vm.SetRequest(name=name, spellings=spellings)
    return change_settings, container.SetRequest(name=name, spellings=spellings)
