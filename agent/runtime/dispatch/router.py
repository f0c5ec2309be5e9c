"""Authorizes a call, and runs it in this process, as a task, or on another member."""

from __future__ import annotations

import os
import shlex
import socket
from collections.abc import Collection
from concurrent.futures import Future, ThreadPoolExecutor
from contextvars import Context, copy_context
from dataclasses import dataclass, replace
from typing import Any

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.core.audit import audit_failure
from agent.core.caller import Caller, Role, acting_as, current_caller
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.operation import Operation, RequestT, ResultT
from agent.core.progress import Message, current_listener, listening, report_note, warn
from agent.core.wait import Backoff, retry_with_backoff
from agent.node.stack import require_role
from agent.runtime.dispatch import client
from agent.runtime.dispatch.protocol import Call
from agent.runtime.tasks import runner
from agent.runtime.tasks.model import Task
from agent.runtime.tasks.operations import (
    TaskLogRequest,
    TaskRequest,
    cancel_task,
    read_task,
    replay_task_log,
)

# A command that waits for a task tolerates an outage of the service for a minute.
RECONNECT = Backoff(first=0.5, longest=4, total=60)


@dataclass(frozen=True)
class StartedTask:
    """The outcome of a call that continues as a task."""

    id: str


def call(operation: Operation[RequestT, ResultT], request: RequestT, node: str = "") -> ResultT:
    """Run an operation on behalf of the current caller, and wait for its result.

    `node` names the member that must run it; by default, the operation chooses. Ctrl-C cancels a
    task that the call has started. Raises SlipwayError or OSError.
    """
    outcome = submit(operation, request, node, waiting=True)
    return _wait_for_result(operation, outcome)


def call_as_step(operation: Operation[RequestT, ResultT], request: RequestT) -> ResultT:
    """Like `call`, within a running task: on this node, the operation gets no task of its own."""
    outcome = submit(replace(operation, task=False), request, waiting=True)
    return _wait_for_result(operation, outcome)


def call_separately(operation: Operation[RequestT, Any], request: RequestT) -> None:
    """Like `call_as_step`, in a new context, so that it cleans up before the next step begins."""
    caller = current_caller()

    def run() -> None:
        with acting_as(caller):
            call_as_step(operation, request)

    Context().run(run)


def _wait_for_result(operation: Operation[Any, ResultT], outcome: ResultT | StartedTask) -> ResultT:
    if not isinstance(outcome, StartedTask):
        return outcome
    return operation.parse_result(check_task_outcome(_wait_or_cancel(outcome.id)).result)


def call_in_parallel(
    operation: Operation[RequestT, ResultT], request: RequestT, nodes: Collection[str]
) -> dict[str, Future[ResultT]]:
    """Run a query on several members at once, and return each one's finished call."""
    with ThreadPoolExecutor(len(nodes) or 1) as pool:
        # Each thread needs the context, which holds the caller.
        return {x: pool.submit(copy_context().run, call, operation, request, x) for x in nodes}


def submit(
    operation: Operation[RequestT, ResultT],
    request: RequestT,
    node: str = "",
    *,
    waiting: bool = False,
) -> ResultT | StartedTask:
    """Like `call`, but return as soon as a task has started. `waiting`: the caller will wait."""
    if os.geteuid() != 0:
        outcome = _send(client.connect_locally(), operation, request, node, None)
        return outcome
    caller = current_caller()
    if caller.highest_role is Role.ANYONE:
        # This refusal is not audited, because any account could fill the disk with it.
        authorize(operation, caller)
    # Failures before the operation begins are recorded here, and all others where it runs.
    with audit_failure(operation, request, caller):
        admitted = admit(operation, request, caller)
        require_role(operation.name)
        with acting_as(admitted):
            node = node or (operation.locate(request) if operation.locate else "")
        connection = connect_to_node(node) if node and node != local_node_name() else None
        is_task = operation.task and operation.is_change(request)
        if not connection and is_task and runner.needs_own_unit(caller, waiting=waiting):
            return StartedTask(runner.start_task(operation, request, admitted))
    if connection:
        # The other member admits the caller again, because it knows its own guests best.
        forwarded = replace(caller, role=min(caller.role, Role.ADMINISTRATOR))
        remote = _send(connection, operation, request, node, forwarded)
        return remote
    result = (runner.run_task_here if is_task else runner.run_audited)(operation, request, admitted)
    if operation.scope and caller.is_limited:
        return operation.scope.select(result, caller)
    return result


class TaskFollower:
    """Reports each of a task's messages once, also across restarts of the service."""

    def __init__(self, task_id: str) -> None:
        self._id, self._seen = task_id, 0
        self._listener = current_listener()

    def wait(self) -> Task:
        """Return the task when it has ended. Raises SlipwayError."""
        while True:
            try:
                with listening(self._count):
                    request = TaskLogRequest(id=self._id, follow=True, skip=self._seen)
                    return call(replay_task_log, request)
            except TransientError:
                self._wait_for_service()

    def _wait_for_service(self) -> None:
        try:
            retry_with_backoff(
                lambda: call(read_task, TaskRequest(id=self._id)),
                TransientError,
                lambda _error, _seconds: None,
                RECONNECT,
            )
        except TransientError as error:
            raise TransientError(
                f"the outcome of task {self._id} is unknown: {error.message}",
                hint=f"It may still be running. See: slipway task show {self._id}",
            ) from error

    def _count(self, message: Message) -> None:
        self._seen += message.kind != "progress"
        self._listener(message)


def check_task_outcome(task: Task) -> Task:
    """Return an ended task if it has succeeded, and otherwise raise its error."""
    if task.error:
        remote = task.node if task.node != local_node_name() else ""
        raise _name_node(task.error.to_exception(), remote)
    if task.state == "cancelled":
        raise SlipwayError(f"task {task.id} was cancelled")
    if task.state == "interrupted":
        raise SlipwayError(
            f"task {task.id} was interrupted: its process was killed, or {task.node} restarted",
            hint="Check the result, and repeat the command.",
        )
    return task


def _name_node(error: SlipwayError, node: str) -> SlipwayError:
    """Add another member's name to its error, whose paths and hints refer to that member."""
    if node:
        error.where = f"on {node}: {error.where}" if error.where else f"on {node}"
    return error


def _wait_or_cancel(task_id: str) -> Task:
    follower = TaskFollower(task_id)
    try:
        return follower.wait()
    except KeyboardInterrupt:
        report_note(f"slipway: cancelling task {task_id}")
        try:
            call(cancel_task, TaskRequest(id=task_id))
        except SlipwayError as error:
            if error.code != ErrorCode.CONFLICT:
                raise
        task = follower.wait()
        if task.state == "cancelled":
            report_note(f"slipway: task {task_id} was cancelled")
            raise
        return task


def admit(operation: Operation[RequestT, Any], request: RequestT, caller: Caller) -> Caller:
    """Return the caller as whom a request runs. Raises SlipwayError if it is not permitted."""
    authorize(operation, caller)
    if operation.scope and (caller.role < operation.role or caller.is_limited):
        return operation.scope.admit(operation.role, request, caller)
    return caller


def authorize(operation: Operation[Any, Any], caller: Caller) -> None:
    """Raise SlipwayError if the caller may not call the operation with any request."""
    if (caller.highest_role if operation.scope else caller.role) >= operation.role:
        return
    needed = "root" if operation.role is Role.ROOT else f"the role {operation.role.name.lower()}"
    if caller.scoped_role >= operation.role:
        needed += " on the whole cluster"
    hint = "Ask an administrator to run it, or to give you the role; see docs/access.md."
    if caller.highest_role is Role.ANYONE and operation.role is not Role.ROOT:
        grant = f"{operation.role.name.lower()} --user {shlex.quote(caller.name)} --cluster"
        hint = f"You have no role. An administrator can give you one: slipway acl grant {grant}"
    raise SlipwayError(
        f"{caller.name} may not run `{operation.name.replace('.', ' ')}`, which needs {needed}",
        hint=hint,
        code=ErrorCode.FORBIDDEN,
    )


def connect_to_node(node: str) -> socket.socket:
    """Connect to another member's service. Raises SlipwayError."""
    conf = corosync_conf.read_corosync_conf()
    for member in conf.nodes if conf else ():
        if member.name == node:
            return client.connect_to_member(node, member.addresses)
    raise SlipwayError(
        f"{node} is not a member of this node's cluster",
        hint="See: slipway cluster status",
        code=ErrorCode.NOT_FOUND,
    )


def _send(
    connection: socket.socket,
    operation: Operation[RequestT, ResultT],
    request: RequestT,
    node: str,
    forwarded: Caller | None,
) -> ResultT | StartedTask:
    body = Call(request=request.dump_given_values(), node=node, caller=forwarded)
    try:
        reply = client.send_call(connection, operation.name, body)
    except SlipwayError as error:
        raise _name_node(error, node if forwarded else "") from None
    except KeyboardInterrupt:
        # The service finishes a change without its client.
        if operation.is_change(request):
            name = operation.name.replace(".", " ")
            warn(f"`{name}` may still take effect; see its result with: slipway events")
        raise
    return StartedTask(reply.task) if reply.task else operation.parse_result(reply.result)
