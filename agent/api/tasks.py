"""Starts the API's tasks, and converts between Slipway's tasks and UPIDs.

A UPID is `UPID:NODE:PID:PSTART:START:TYPE:ID:USER:`. PID and PSTART hold the two halves of the
random part of Slipway's task ID, because some clients accept only 31 bits in each.
"""

from __future__ import annotations

import re
import time
from collections.abc import Sequence
from contextlib import suppress

from agent.api.authentication.user_ids import format_user_id
from agent.api.errors import invalid
from agent.api.inventory import call_as_reader
from agent.api.notices import list_notices
from agent.api.operations import start_steps_here
from agent.api.steps import Step, StepsRequest, encode_steps
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.core.wait import poll_until
from agent.runtime.dispatch.operations import TASK_WARNINGS, list_features
from agent.runtime.dispatch.router import call
from agent.runtime.tasks.model import Task
from agent.runtime.tasks.operations import TaskRequest, read_task

UPID = r"UPID:([A-Za-z0-9][A-Za-z0-9.-]{0,63}):0000([0-9A-F]{4}):0000([0-9A-F]{4})(:[^:]*){4}:"
# The types of Slipway's own tasks that clients search for. Others have their operation's name.
TYPES = {"backup.run": "vzdump"}
# Clients rely on the effect of these tasks without waiting for them.
AWAITED_TYPES = ("qmtemplate",)
# This leaves time for the rest of the request, because clients give up after five seconds.
PATIENCE_SECONDS = 3.0


def start_task(
    kind: str, subject: str | int, node: str, steps: Sequence[Step], *, keep_going: bool = False
) -> str:
    """Run operations in order as one task on a node, and return its UPID.

    All steps are authorized and the first is tried as a dry run, before the task starts. A step
    runs on its guest's node; other steps, and those that create a guest, run on the task's node.

    Args:
        kind: The task's type, such as "qmstart".
        subject: A VMID or another name; it may be empty.
        node: The task's node; "" for this one.
        keep_going: The steps are independent. None is tried first, and all run even if one fails.
    """
    label = f"{kind}:{_clean(str(subject))}"
    request = StepsRequest(
        label=label,
        steps=encode_steps(steps),
        keep_going=keep_going,
        warnings=_select_warnings(node),
    )
    deadline = time.monotonic() + PATIENCE_SECONDS
    task = call(start_steps_here, request, node)
    if kind in AWAITED_TYPES and (seconds := deadline - time.monotonic()) > 0:
        # The task has started, so the client must get its UPID in any case.
        with suppress(SlipwayError, OSError):
            poll_until(bool, lambda: _has_ended(task), seconds)
    return format_upid(task)


def _select_warnings(node: str) -> tuple[str, ...]:
    """The previous release would refuse them. They are still in the answer and the audit log."""
    warnings = list_notices()
    if warnings and TASK_WARNINGS not in call_as_reader(list_features, Request(), node):
        return ()
    return warnings


def _has_ended(task: Task) -> bool:
    return call(read_task, TaskRequest(id=task.id)).state != "running"


def split_label(task: Task) -> tuple[str, str]:
    """Return a task's type and subject."""
    kind, _, subject = task.label.partition(":")
    return kind or TYPES.get(task.operation, task.operation.replace(".", "-")), subject


def format_task_user(task: Task) -> str:
    """Return a task's owner with a realm. Slipway's own tasks run as root."""
    return format_user_id(_clean(task.owner) or "root")


def format_upid(task: Task) -> str:
    """Return a task's UPID."""
    digits = task.id[-8:].upper()
    numbers = (f"0000{digits[:4]}", f"0000{digits[4:]}", f"{int(task.started):08X}")
    return ":".join(("UPID", task.node, *numbers, *split_label(task), format_task_user(task), ""))


def parse_upid(upid: str) -> str:
    """Return the ID of the task that a UPID names. Raises ApiError."""
    if match := re.fullmatch(UPID, upid):
        return f"{match[1]}-{(match[2] + match[3]).lower()}"
    raise invalid("upid", "it is not the UPID of a task of this cluster")


def _clean(text: str) -> str:
    """Replace the characters that would split a UPID or the URL that contains it."""
    return re.sub(r"[^\w@!.+=-]", "_", text, flags=re.ASCII)[:128]
