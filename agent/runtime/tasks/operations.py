"""The operations on the tasks of one node."""

from __future__ import annotations

import os
import signal
from contextlib import closing, suppress
from pathlib import Path

from pydantic import NonNegativeInt

from agent.core.caller import Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.inotify import PathWatcher
from agent.core.operation import Request, operation
from agent.core.progress import current_listener
from agent.core.request_fields import Open
from agent.core.scope import Scope
from agent.core.wait import poll_until
from agent.runtime.tasks.files import TaskFiles, list_folders, load_tasks
from agent.runtime.tasks.model import Task, TaskId, parse_task_node
from agent.runtime.tasks.runner import end_task

# A task that is killed changes no file.
POLL_SECONDS = 1.0
START_SECONDS = 10.0
# A caller who has roles only on pools or guests sees only the tasks that this caller has started.
OWN_TASKS = Scope()


class TaskRequest(Request):
    """Names a task."""

    id: Open[TaskId]


class TaskLogRequest(TaskRequest):
    """Requests a task's log without its first `skip` messages, with `follow` until it ends."""

    follow: Open[bool] = False
    skip: Open[NonNegativeInt] = 0


class TaskListRequest(Request):
    """Requests the running tasks and the `last` newest ones; 0 requests all.

    With `guest`, a name, only the ended tasks that have changed that guest count.
    """

    last: Open[NonNegativeInt] = 0
    guest: Open[str] = ""


def _locate_task(request: TaskRequest) -> str:
    # The node may have had another name when it ran the task.
    with suppress(SlipwayError):
        TaskFiles(request.id).load()
        return ""
    return parse_task_node(request.id)


def _is_visible(task: Task) -> bool:
    caller = current_caller()
    return not caller.is_limited or task.owner == caller.name


def select_tasks(tasks: list[Task], last: int) -> tuple[Task, ...]:
    """Return the running tasks and the `last` newest ones, oldest first."""
    ordered = sorted(tasks, key=lambda task: task.started)
    first = len(ordered) - last if last else 0
    return tuple(x for index, x in enumerate(ordered) if index >= first or x.state == "running")


@operation("task.list-local", role=Role.VIEWER, changes=False, scope=OWN_TASKS)
def list_local_tasks(request: TaskListRequest) -> tuple[Task, ...]:
    """List this node's tasks."""
    tasks = (x for x in load_tasks() if not request.guest or request.guest in x.guests)
    return select_tasks(list(filter(_is_visible, tasks)), request.last)


@operation("task.show", role=Role.VIEWER, changes=False, locate=_locate_task, scope=OWN_TASKS)
def read_task(request: TaskRequest) -> Task:
    """Return a task's state, progress and result."""
    task = TaskFiles(request.id).load()
    if not _is_visible(task):
        raise SlipwayError(f"task {task.id} belongs to another user", code=ErrorCode.FORBIDDEN)
    return task


@operation("task.log", role=Role.VIEWER, changes=False, locate=_locate_task, scope=OWN_TASKS)
def replay_task_log(request: TaskLogRequest) -> Task:
    """Report a task's messages again, and return its state after the last one."""
    files, skip, shown = TaskFiles(request.id), request.skip, None
    offsets: dict[Path, int] = {}
    with closing(PathWatcher(list_folders() if request.follow else ())) as changes:
        while True:
            # The state is read first, so that an ended task's log is complete.
            task = read_task(request)
            messages = files.read_new_messages(offsets)
            for message in messages[skip:]:
                current_listener()(message)
            skip = max(skip - len(messages), 0)
            if not request.follow or task.state != "running":
                return task
            if task.progress and task.progress != shown:
                current_listener()(shown := task.progress)
            changes.wait(POLL_SECONDS)


@operation("task.cancel", role=Role.OPERATOR, changes=True, locate=_locate_task, scope=OWN_TASKS)
def cancel_task(request: TaskRequest) -> None:
    """Ask a task to stop and to undo its work. Operators may cancel only their own tasks."""
    files, caller = TaskFiles(request.id), current_caller()
    task = files.load()
    # The user of a token may have started the task with a higher role than the token has.
    is_own = caller.name == task.owner and caller.token in ("", task.token)
    if caller.role < Role.ADMINISTRATOR and not is_own:
        raise SlipwayError(
            f"only its owner or an administrator may cancel task {task.id}",
            code=ErrorCode.FORBIDDEN,
        )
    if task.state != "running":
        raise SlipwayError(
            f"task {task.id} has already ended: {task.state}", code=ErrorCode.CONFLICT
        )
    # A task that was just started has no process yet.
    poll_until(bool, lambda: files.read_pid() or files.load().state != "running", START_SECONDS)
    if pid := files.read_pid():
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
    elif files.take_request():
        end_task(task, state="cancelled")
