"""A task that consists of several operations. Each step is authorized and audited separately."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import nullcontext, suppress
from dataclasses import replace
from typing import Annotated, Any

from pydantic import Field, SecretStr

from agent.access.fields import check_fields
from agent.access.scopes import CreationScope
from agent.api.notices import MAX_NOTICE_CHARACTERS, MAX_NOTICES
from agent.core import audit
from agent.core.caller import Caller, Role, current_caller
from agent.core.cancellation import raise_if_cancelled
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.operation import ChangeRequest, Operation, Request, Secret, load_operations
from agent.core.progress import listening, report_note, warn
from agent.guests.numbers.holding import lease_number
from agent.guests.numbers.local import end_lease
from agent.runtime.dispatch import router
from agent.runtime.tasks import runner
from agent.runtime.tasks.files import TaskFiles, load_tasks
from agent.runtime.tasks.model import Task

Step = tuple[Operation[Any, Any], Request]
# Each task is a process, so only the cluster's administrators may start any number.
TASKS_PER_USER = 32


class StepsRequest(Request):
    """The steps of a task.

    Attributes:
        steps: A JSON list of operations' names with their requests, which may contain secrets.
        keep_going: The steps are independent, so a failure does not stop the following ones.
        warnings: The first lines of the task's log.
    """

    label: str = Field(pattern=r"^[a-z-]{1,32}:[!-.0-9;-~]{0,128}$")
    steps: Secret
    keep_going: bool = False
    warnings: tuple[Annotated[str, Field(max_length=MAX_NOTICE_CHARACTERS)], ...] = Field(
        (), max_length=MAX_NOTICES
    )


def encode_steps(steps: Sequence[Step]) -> SecretStr:
    """Return the steps in the form in which a StepsRequest holds them."""
    return SecretStr(json.dumps([(x.name, values.dump_given_values()) for x, values in steps]))


def _decode_steps(request: StepsRequest, modules: Sequence[str] = ("",)) -> list[Step]:
    known = [load_operations(module) for module in modules][-1]
    try:
        pairs = json.loads(request.steps.get_secret_value())
        return [(known[name], known[name].parse_request(values)) for name, values in pairs]
    except (ValueError, TypeError, KeyError, RecursionError):
        raise SlipwayError(
            "the task has a step that this node does not know",
            hint="Upgrade all members to the same release.",
            code=ErrorCode.INVALID,
        ) from None


class RunStepsRequest(StepsRequest):
    """Checked steps. Naming their `modules` saves the task from importing all operations."""

    modules: tuple[str, ...]


def start_steps(request: StepsRequest, run: Operation[RunStepsRequest, None]) -> Task:
    """Check the steps, and start the operation `run` for them as a task. Raises SlipwayError."""
    steps, caller = _decode_steps(request), current_caller()
    changes = [(operation, values) for operation, values in steps if operation.is_change(values)]
    if not changes:
        raise SlipwayError("a task needs a step that changes something", code=ErrorCode.INVALID)
    _check_task_limit(caller)
    _check_steps(steps, caller, dry_run=not request.keep_going)
    description = "; ".join(audit.describe_call(*each, caller) for each in changes)
    task = runner.make_task(*changes[0], caller).model_copy(
        update={"label": request.label, "description": description[: audit.MAX_CALL_CHARACTERS]}
    )
    modules = tuple({operation.function.__module__ for operation, _ in steps})
    checked = RunStepsRequest(**dict(request), modules=modules)
    if new := _find_new_guest(steps):
        # Clients repeat a request that is refused for its VMID, but not a task that has failed.
        lease_number(new[0], "container" if request.label[:2] == "vz" else "vm", new[1])
    if runner.needs_own_unit(caller, waiting=False):
        runner.start_task(run, checked, caller, task)
        return task
    # The task's record has the failure.
    with suppress(SlipwayError, OSError):
        runner.run_task_here(run, checked, caller, task)
    return TaskFiles(task.id).load()


def _find_new_guest(steps: Sequence[Step]) -> tuple[int, str] | None:
    """Return the number and the name of the guest that the first step creates."""
    operation, values = steps[0]
    number = getattr(values, "number", None)
    if isinstance(operation.scope, CreationScope) and number:
        return number, getattr(values, operation.scope.field) or getattr(values, "guest")
    return None


def _check_task_limit(caller: Caller) -> None:
    if caller.role >= Role.ADMINISTRATOR:
        return
    if sum(x.owner == caller.name and x.state == "running" for x in load_tasks()) >= TASKS_PER_USER:
        raise TransientError(
            f"{caller.name} already has {TASKS_PER_USER} running tasks on this node",
            hint="Repeat the request when one has ended.",
        )


def _check_steps(steps: Sequence[Step], caller: Caller, *, dry_run: bool) -> None:
    """Authorize all steps, and try the first, because clients overlook a task that fails."""
    for index, (operation, request) in enumerate(steps):
        # As in the router, an account without a role cannot fill the audit log.
        has_role = caller.highest_role > Role.ANYONE
        with audit.audit_failure(operation, request, caller) if has_role else nullcontext():
            router.authorize(operation, caller)
            # An earlier step may create the guest, so the role on it is checked when the step runs.
            if caller.role < operation.role:
                check_fields(request)
            if dry_run and index == 0 and isinstance(request, ChangeRequest):
                with listening(lambda _message: None):
                    _call_separately(operation, request.model_copy(update={"dry_run": True}))


def run_steps(request: RunStepsRequest) -> None:
    """Run the steps in order. Raises the first error, or with `keep_going` a summary."""
    steps = _decode_steps(request, request.modules)
    for text in request.warnings:
        warn(text)
    try:
        _run_in_order(steps, keep_going=request.keep_going)
    finally:
        if new := _find_new_guest(steps):
            end_lease(new[0])


def _run_in_order(steps: Sequence[Step], *, keep_going: bool) -> None:
    failures = []
    for operation, values in steps:
        raise_if_cancelled()
        if len(steps) > 1:
            report_note(audit.describe_call(operation, values, current_caller()))
        try:
            _call_separately(operation, values)
        except (SlipwayError, OSError) as error:
            if not keep_going:
                raise
            failures.append(audit.describe_failure(error))
            warn(failures[-1])
    if failures:
        raise SlipwayError(
            f"{len(failures)} of {len(steps)} steps failed; the first: {failures[0]}"
        )


def _call_separately(operation: Operation[Any, Any], request: Request) -> None:
    if isinstance(operation.scope, CreationScope) and not operation.scope.source:
        # The client has named the new guest's node, so the operation must not choose one.
        operation = replace(operation, locate=None)
    router.call_separately(operation, request)
