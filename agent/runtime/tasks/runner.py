"""Starts and runs tasks. Each has its own systemd unit, so it depends on no other process."""

from __future__ import annotations

import time
from collections import Counter
from dataclasses import replace
from pathlib import Path
from typing import Any

from agent.cluster.names import local_node_name
from agent.core import audit
from agent.core.caller import Caller, Role, acting_as
from agent.core.cancellation import cancellable, catch_cancellation
from agent.core.errors import SlipwayError
from agent.core.failure import Failure
from agent.core.model import Model
from agent.core.operation import Operation, Request, RequestT, ResultT, load_operations
from agent.core.process import run
from agent.core.progress import Message, current_listener, listening
from agent.node.guest_lock import noting_locked_guests
from agent.runtime.tasks.files import TaskFiles, delete_expired_tasks
from agent.runtime.tasks.model import Task, generate_task_id

# This directory exists if systemd manages the system; see sd_booted(3).
SYSTEMD_MARKER = Path("/run/systemd/system")


class _PendingCall(Model):
    """What the task's process needs. `module` saves it from importing all operations."""

    module: str
    operation: str
    request: dict[str, Any]
    caller: Caller


def needs_own_unit(caller: Caller, *, waiting: bool) -> bool:
    """Return whether a task gets its own unit.

    A systemd service that waits for the result runs the task itself. Its priority and its order
    then apply, stopping it stops the task, and it also works during a shutdown.
    """
    is_service = caller.role is Role.ROOT and (not caller.name or caller.name.endswith(".service"))
    return SYSTEMD_MARKER.exists() and not (waiting and is_service)


def start_task(
    operation: Operation[Any, Any], request: Request, caller: Caller, task: Task | None = None
) -> str:
    """Start a task in its own unit, and return its ID. Raises SlipwayError or OSError.

    `task` replaces the record that `make_task` would return.
    """
    task = task or make_task(operation, request, caller)
    files = TaskFiles(task.id)
    values = request.model_dump(mode="json")
    call = _PendingCall(
        module=operation.function.__module__,
        operation=operation.name,
        request=values,
        caller=caller,
    )
    files.put_request(call.model_dump_json())
    try:
        files.save(task)
        run(["systemctl", "start", "--no-block", f"slipway-task@{task.id}.service"])
    except BaseException:
        # If the request is gone, the unit has started after all.
        if files.take_request():
            files.delete()
        raise
    return task.id


def run_pending_task(task_id: str) -> None:
    """Run a task in its unit. The outcome goes into the task's record."""
    files = TaskFiles(task_id)
    with catch_cancellation(), files.running():
        if (text := files.take_request()) is None:
            return
        task, call = files.load(), _PendingCall.model_validate_json(text)
        operation = load_operations(call.module)[call.operation]
        try:
            _run_and_record(task, operation, operation.parse_request(call.request), call.caller)
        except (SlipwayError, OSError, KeyboardInterrupt):
            return
        finally:
            # This reads every record, so it comes when the caller no longer waits.
            delete_expired_tasks()


def run_task_here(
    operation: Operation[RequestT, ResultT],
    request: RequestT,
    caller: Caller,
    task: Task | None = None,
) -> ResultT:
    """Run a task in this process. Raises what the operation raises."""
    delete_expired_tasks()
    task = task or make_task(operation, request, caller)
    files = TaskFiles(task.id)
    with catch_cancellation(), files.running():
        files.save(task)
        return _run_and_record(task, operation, request, caller)


def run_audited(
    operation: Operation[RequestT, ResultT], request: RequestT, caller: Caller
) -> ResultT:
    """Run an operation in this process, and record a change in the audit log."""
    with acting_as(caller), audit.audit_failure(operation, request, caller):
        result = operation(request)
    audit.record_call(operation, request, caller)
    return result


def end_task(task: Task, **outcome: object) -> None:
    """Record a task's outcome. Raises OSError."""
    TaskFiles(task.id).save(task.model_copy(update={"ended": time.time(), **outcome}))


def make_task(operation: Operation[Any, Any], request: Request, caller: Caller) -> Task:
    """Return the record of a new task."""
    node = local_node_name()
    return Task(
        id=generate_task_id(node),
        node=node,
        operation=operation.name,
        description=audit.describe_call(operation, request, caller),
        owner=caller.name,
        token=caller.token,
        started=time.time(),
    )


def _run_and_record(
    task: Task, operation: Operation[RequestT, ResultT], request: RequestT, caller: Caller
) -> ResultT:
    outer, kinds = current_listener(), Counter[str]()

    def store(message: Message) -> None:
        kinds[message.kind] += 1
        TaskFiles(task.id).append_message(message)
        outer(message)

    def function(request: RequestT) -> ResultT:
        with cancellable():
            return operation(request)

    def end(**outcome: object) -> None:
        end_task(task, guests=tuple(sorted(guests)), warnings=kinds["warning"], **outcome)

    with noting_locked_guests() as guests:
        try:
            with listening(store):
                result = run_audited(replace(operation, function=function), request, caller)
        except KeyboardInterrupt:
            end(state="cancelled")
            raise
        except Exception as error:
            end(state="failed", error=Failure.from_exception(error))
            raise
    end(state="succeeded", result=operation.dump_result(result))
    return result
