"""The routes that list, show and stop tasks, including those started outside the API."""

from __future__ import annotations

from typing import Any, Literal

from pydantic import Field, NonNegativeInt

from agent.api.errors import format_failure
from agent.api.parameters import Flag, NodeParameters, Parameters, Vmid, Words
from agent.api.routing import route
from agent.api.tasks import format_task_user, format_upid, parse_upid, split_label
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import Message, listening
from agent.runtime.dispatch.operations import list_tasks
from agent.runtime.dispatch.router import call
from agent.runtime.tasks import operations
from agent.runtime.tasks.model import Task
from agent.runtime.tasks.operations import TaskListRequest, TaskLogRequest, TaskRequest

RECENT_TASKS = 200
OUTCOMES = {
    "succeeded": "OK",
    "cancelled": "the task was cancelled",
    "interrupted": "the task was interrupted: its process was killed, or its node rebooted",
}


class TaskParameters(NodeParameters):
    """Names a task. Its UPID determines the node."""

    upid: str = Field(description="The task's ID.")


class PageParameters(NodeParameters):
    """Selects a part of a list."""

    start: NonNegativeInt = Field(0, description="The number of entries to skip.")
    limit: NonNegativeInt = Field(50, description="The number of entries; 0 for all.")

    def select(self, entries: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """Return the requested part."""
        return entries[self.start :][: self.limit or None]


class LogParameters(TaskParameters, PageParameters):
    """Selects lines of a task's log."""


class ListParameters(PageParameters):
    """Selects tasks of a node."""

    source: Literal["archive", "active", "all"] = Field(
        "archive", description="Ended tasks, running tasks, or both."
    )
    typefilter: str = Field("", description="Only tasks of this type.")
    userfilter: str = Field("", description="Only tasks whose user contains this text.")
    statusfilter: Words = Field((), description="Only tasks with these outcomes: ok, error.")
    errors: Flag = Field(False, description="Only tasks that have failed.")
    vmid: Vmid | None = None
    since: int = Field(0, description="Only tasks that started at or after this Unix time.")
    until: int | None = Field(None, description="Only tasks that started at or before this time.")

    def matches(self, task: Task) -> bool:
        """Return whether a task passes all filters."""
        kind, subject = split_label(task)
        outcome = {"running": "active", "succeeded": "ok"}.get(task.state, "error")
        return (
            self.source in ("all", "active" if outcome == "active" else "archive")
            and self.typefilter in ("", kind)
            and self.userfilter.lower() in format_task_user(task).lower()
            and (not self.statusfilter or outcome in map(str.lower, self.statusfilter))
            and (not self.errors or outcome == "error")
            and (self.vmid is None or str(self.vmid) == subject)
            and self.since <= int(task.started)
            and (self.until is None or int(task.started) <= self.until)
        )


@route("GET", "/cluster/tasks")
def list_cluster_tasks(_params: Parameters) -> list[dict[str, Any]]:
    """List the running and the recent tasks of all reachable nodes, newest first."""
    tasks = call(list_tasks, TaskListRequest(last=RECENT_TASKS)).tasks
    return [_describe_entry(task) for task in reversed(tasks)]


@route("GET", "/nodes/{node}/tasks")
def list_node_tasks(params: ListParameters) -> list[dict[str, Any]]:
    """List a node's tasks, newest first."""
    tasks = call(operations.list_local_tasks, TaskListRequest(), params.node)
    return params.select([_describe_entry(x) for x in reversed(tasks) if params.matches(x)])


@route("GET", "/nodes/{node}/tasks/{upid}/status")
def read_task_status(params: TaskParameters) -> dict[str, Any]:
    """Return whether a task is running, and its outcome."""
    task = call(operations.read_task, TaskRequest(id=parse_upid(params.upid)))
    if task.state == "running":
        return {**_describe_task(task), "status": "running"}
    return {**_describe_task(task), "status": "stopped", "exitstatus": _format_exit_status(task)}


@route("GET", "/nodes/{node}/tasks/{upid}/log")
def read_task_log(params: LogParameters) -> list[dict[str, Any]]:
    """Return lines of a task's log."""
    messages: list[Message] = []
    with listening(messages.append):
        task = call(operations.replay_task_log, TaskLogRequest(id=parse_upid(params.upid)))
    lines = [
        f"WARN: {line}" if message.kind == "warning" else line
        for message in messages
        for line in message.text.splitlines()
    ]
    if task.state != "running":
        ending = "OK" if task.state == "succeeded" else f"ERROR: {_describe_outcome(task)}"
        lines.append(f"TASK {ending}")
    # Clients read the first line without checking that there is one.
    numbered = enumerate(lines or ["no content"], 1)
    return params.select([{"n": number, "t": line} for number, line in numbered])


@route("DELETE", "/nodes/{node}/tasks/{upid}", Role.OPERATOR)
def stop_task(params: TaskParameters) -> None:
    """Cancel a task. Its current step is undone, and its finished steps remain."""
    try:
        call(operations.cancel_task, TaskRequest(id=parse_upid(params.upid)))
    except SlipwayError as error:
        # The task has already ended.
        if error.code != ErrorCode.CONFLICT:
            raise


def _describe_task(task: Task) -> dict[str, Any]:
    upid, (kind, subject) = format_upid(task), split_label(task)
    pid, pstart = (int(number, 16) for number in upid.split(":")[2:4])
    return {
        "upid": upid,
        "node": task.node,
        "pid": pid,
        "pstart": pstart,
        "starttime": int(task.started),
        "type": kind,
        "id": subject,
        "user": format_task_user(task),
    }


def _describe_entry(task: Task) -> dict[str, Any]:
    if task.state == "running":
        return _describe_task(task)
    ended = int(task.ended or task.started)
    return {**_describe_task(task), "status": _format_exit_status(task), "endtime": ended}


def _describe_outcome(task: Task) -> str:
    return format_failure(task.error) if task.error else OUTCOMES[task.state]


def _format_exit_status(task: Task) -> str:
    # Ansible recognizes a failed backup only by these words.
    is_failed_backup = task.state != "succeeded" and split_label(task)[0] == "vzdump"
    return "job errors" if is_failed_backup else _describe_outcome(task)
