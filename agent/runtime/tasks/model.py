"""The record of a task, and its ID."""

from __future__ import annotations

import re
import secrets
from typing import Annotated, Any, Literal

from pydantic import AfterValidator

from agent.core.failure import Failure
from agent.core.model import LenientModel
from agent.core.progress import Message


def _check_task_id(text: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9.-]{0,63}-[0-9a-f]{8}", text):
        raise ValueError("a task's ID looks like node2-5f3a91c0; see: slipway task list")
    return text


# An ID begins with the name of the task's node, so that every member can find the task.
TaskId = Annotated[str, AfterValidator(_check_task_id)]
# "interrupted": its process was killed or its node lost power, so nothing was undone.
TaskState = Literal["running", "succeeded", "failed", "cancelled", "interrupted"]


class Task(LenientModel):
    """A long operation. Times are seconds since 1970.

    Attributes:
        owner: The user who started it; empty for Slipway's own timers.
        token: The name of the owner's API token with which it was started, if any.
        label: The text by which the client that started it identifies it.
        progress: The latest reading of a running transfer.
        result: The operation's result in JSON form.
        guests, warnings: Once it has ended, the guests that it has changed, and how often it has
            warned.
    """

    schema_version: Literal[1] = 1
    id: TaskId
    node: str
    operation: str
    description: str
    owner: str
    token: str = ""
    label: str = ""
    state: TaskState = "running"
    started: float
    ended: float | None = None
    progress: Message | None = None
    result: Any = None
    error: Failure | None = None
    guests: tuple[str, ...] = ()
    warnings: int = 0


def generate_task_id(node: str) -> str:
    """Return a new ID for a task on this node."""
    return f"{node}-{secrets.token_hex(4)}"


def parse_task_node(task_id: str) -> str:
    """Return the node on which a task runs or ran."""
    return task_id.rpartition("-")[0]
