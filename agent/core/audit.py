"""The audit log: every operation that changes something, whether or not it succeeds."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from agent.core import event_log
from agent.core.caller import Caller
from agent.core.errors import SlipwayError
from agent.core.operation import Operation, Request
from agent.core.urls import mask_secrets

MAX_ERROR_CHARACTERS = 200
MAX_CALL_CHARACTERS = 2000


@contextmanager
def audit_failure(
    operation: Operation[Any, Any], request: Request, caller: Caller
) -> Iterator[None]:
    """Record the call as failed if the block raises an exception."""
    try:
        yield
    except (Exception, KeyboardInterrupt) as error:
        record_call(operation, request, caller, error=describe_failure(error))
        raise


def record_call(
    operation: Operation[Any, Any], request: Request, caller: Caller, *, error: str = ""
) -> None:
    """Record a finished call, unless it is a query, a dry run, or Slipway's own periodic work."""
    if not caller.name or not operation.is_change(request):
        return
    what = describe_call(operation, request, caller)
    if caller.token:
        what += f" (API token {caller.token})"
    if caller.origin:
        what += f" (from {caller.origin})"
    if error:
        what += f" ({_clean(error.splitlines()[0])[:MAX_ERROR_CHARACTERS]})"
    kind = "failed" if error else "done"
    # A full disk must not prevent the change that frees it.
    with suppress(OSError):
        event = event_log.Event(time=time.time(), kind=kind, what=what, who=caller.name)
        event_log.append_event(event, event_log.FOLDER)


def describe_call(operation: Operation[Any, Any], request: Request, caller: Caller) -> str:
    """Describe a call in one printable line without secrets."""
    return _clean(caller.command or operation.describe(request))[:MAX_CALL_CHARACTERS]


def describe_failure(error: BaseException) -> str:
    """Describe an exception. The text of an unexpected one is omitted, as it may quote a secret."""
    if isinstance(error, SlipwayError):
        return error.message
    if isinstance(error, KeyboardInterrupt):
        return "interrupted"
    return (isinstance(error, OSError) and error.strerror) or type(error).__name__


def _clean(text: str) -> str:
    return "".join(char if char.isprintable() else "?" for char in mask_secrets(text))
