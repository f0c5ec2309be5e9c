"""`slipway task`: the long operations of all nodes."""

from __future__ import annotations

import argparse
import logging
from datetime import datetime
from typing import get_args

from agent.commands.calls import call_operation
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_progress import format_progress
from agent.core.cli_table import format_table
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import listening, warn
from agent.runtime.dispatch.operations import list_tasks
from agent.runtime.dispatch.router import TaskFollower, check_task_outcome
from agent.runtime.tasks import operations
from agent.runtime.tasks.model import Task, TaskState
from agent.runtime.tasks.operations import (
    TaskListRequest,
    TaskLogRequest,
    TaskRequest,
    select_tasks,
)
from agent.runtime.tasks.runner import run_pending_task

EXAMPLE_ID = "node2-5f3a91c0"


def add_parser(commands: Subcommands) -> None:
    """Add `task` to the command line."""
    actions = add_command_group(
        commands,
        "task",
        "list, follow and cancel long operations",
        "Manage the tasks of all nodes. A task is a long operation, such as a backup or a "
        "migration. It continues if its terminal is closed.",
        "slipway task list",
    )
    parser = add_command(
        actions,
        "list",
        "list the tasks of all nodes",
        "List the running and the newest tasks of all nodes, oldest first.",
        "slipway task list --last 100",
    )
    parser.add_argument(
        "--last",
        type=int,
        default=20,
        metavar="NUMBER",
        help="number of tasks, or 0 for all; default: %(default)s",
    )
    parser.add_argument("--node", metavar="NODE", help="only the tasks of this member")
    parser.add_argument("--state", choices=get_args(TaskState), help="only tasks in this state")
    add_json_option(parser)
    set_handler(parser, show_tasks)

    parser = _add_action(actions, "show", "show a task", "Show a task's state, progress and error.")
    add_json_option(parser)
    set_handler(parser, show_task)

    parser = _add_action(
        actions,
        "log",
        "print a task's log",
        "Print a task's messages. With --follow, wait until it ends; the exit status is then 1 "
        "unless it has succeeded, and Ctrl-C does not cancel it.",
    )
    parser.add_argument("--follow", action="store_true", help="wait until the task ends")
    set_handler(parser, show_task_log)

    parser = _add_action(
        actions,
        "cancel",
        "cancel a task",
        "Cancel a task, and wait until it has undone its work. A task that is past the point "
        "where it can be undone finishes instead, and the exit status is 1.",
    )
    set_handler(parser, cancel_task, report="Cancelled task {id}.")

    parser = _add_action(actions, "run", INTERNAL, "Run a task. slipway-task@.service runs this.")
    set_handler(parser, run_task)


def _add_action(
    actions: Subcommands, name: str, summary: str, description: str
) -> argparse.ArgumentParser:
    parser = add_command(actions, name, summary, description, f"slipway task {name} {EXAMPLE_ID}")
    parser.add_argument("id", metavar="ID", help="ID of the task, from `slipway task list`")
    return parser


def show_tasks(options: argparse.Namespace) -> int:
    """Print a table of the tasks."""
    request = TaskListRequest(last=options.last)
    wanted = {key: x for key in ("node", "state") if (x := getattr(options, key, None)) is not None}
    listing = call_operation(options, list_tasks, TaskListRequest() if wanted else request)
    tasks = [each for each in listing.tasks if each.model_dump(include={*wanted}) == wanted]
    listing = listing.model_copy(update={"tasks": select_tasks(tasks, request.last)})
    if options.json:
        print(listing.model_dump_json(indent=2))
        return 0
    for node, error in listing.errors.items():
        warn(f"the tasks of {node} are missing: {error}")
    headings = ("ID", "STARTED", "STATE", "OWNER", "COMMAND")
    print(format_table(headings, map(_format_row, listing.tasks)))
    return 0


def _format_row(task: Task) -> tuple[str, str, str, str, str]:
    return task.id, _format_time(task.started), task.state, task.owner or "-", task.description


def _format_time(seconds: float) -> str:
    return f"{datetime.fromtimestamp(seconds):%Y-%m-%d %H:%M:%S}"


def show_task(options: argparse.Namespace) -> int:
    """Print a task."""
    task = call_operation(options, operations.read_task, TaskRequest(id=options.id))
    if options.json:
        print(task.model_dump_json(indent=2))
        return 0
    fields = {
        "command": task.description,
        "node": task.node,
        "owner": task.owner,
        "state": task.state,
        "started": _format_time(task.started),
        "ended": task.ended and _format_time(task.ended),
        "progress": task.progress and f"{task.progress.text} {format_progress(task.progress)}",
        "error": task.error and task.error.to_exception(),
    }
    print("\n".join(f"{name}: {value}" for name, value in fields.items() if value))
    return 0


def show_task_log(options: argparse.Namespace) -> int:
    """Print a task's messages, and then its state."""
    if options.follow:
        check_task_outcome(TaskFollower(options.id).wait())
        return 0
    task = call_operation(options, operations.replay_task_log, TaskLogRequest(id=options.id))
    print(f"{task.state}: {task.error.to_exception()}" if task.error else task.state)
    return 0


def cancel_task(options: argparse.Namespace) -> int:
    """Cancel a task and wait until it has ended."""
    call_operation(options, operations.cancel_task, TaskRequest(id=options.id))
    with listening(lambda _: None):
        task = TaskFollower(options.id).wait()
    if task.state != "cancelled":
        raise SlipwayError(
            f"task {task.id} ended before it could be cancelled: {task.state}",
            code=ErrorCode.CONFLICT,
        )
    return 0


def run_task(options: argparse.Namespace) -> int:
    """Run a task in its unit."""
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    run_pending_task(TaskRequest(id=options.id).id)
    return 0
