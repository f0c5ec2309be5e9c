"""Warnings about a request, above all about its options that have no effect.

An option that Slipway accepts is either honoured or reported. If its value alone decides that, its
field has the mark NoEffect. Otherwise the route calls `report_no_effect`, before it starts a task.

The warnings are in the answer, the audit log and the task's log. A task's `exitstatus` stays OK,
because many clients take Proxmox VE's `WARNINGS: N` for a failure.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass

from agent.api.errors import ApiError
from agent.api.parameters import FLAG_WORDS, Parameters
from agent.api.properties import parse_properties
from agent.core import event_log
from agent.core.audit import MAX_CALL_CHARACTERS
from agent.core.caller import current_caller

MAX_NOTICES, MAX_NOTICE_CHARACTERS = 100, 300
# The values of a flag that makes no difference to the outcome.
EITHER = ("0", "1")

_notices: ContextVar[list[str]] = ContextVar("notices")


@dataclass(frozen=True)
class NoEffect:
    """Marks a field of Parameters whose value Slipway does not use.

    Attributes:
        reason: What Slipway does instead.
        anyway: The values that ask for just that, and so need no warning.
        key: The mark concerns only this key of a property string.
    """

    reason: str
    anyway: tuple[str, ...] = ()
    key: str = ""

    def report(self, name: str, value: object) -> None:
        """Warn about a value that a request has for the parameter `name`."""
        text = "" if value is None else str(value)
        if self.key:
            try:
                text = parse_properties(name, text, implied="first").get(self.key, "")
            except ApiError:
                # The route refuses the text.
                return
        text = str(int(FLAG_WORDS[text.lower()])) if text.lower() in FLAG_WORDS else text
        if text and text not in self.anyway:
            option = f"{self.key}={text} of {name}" if self.key else f"{name}={text}"
            report_no_effect(option, self.reason)


def report_no_effect(option: str, reason: str) -> None:
    """Warn that an option, given with its value, is not honoured. It must not be a secret."""
    notify(f"{option} has no effect: {reason}")


def notify(text: str) -> None:
    """Add a warning to the current request."""
    notices = _notices.get([])
    text = "".join(x if x.isprintable() else "?" for x in text[:MAX_NOTICE_CHARACTERS])
    if text not in notices and len(notices) < MAX_NOTICES:
        notices.append(text)


def list_notices() -> tuple[str, ...]:
    """Return the current request's warnings so far."""
    return tuple(_notices.get([]))


@contextmanager
def collecting(params: Parameters) -> Iterator[list[str]]:
    """Collect a request's warnings, beginning with those for the marks of its given parameters."""
    token = _notices.set([])
    try:
        for name, field in type(params).model_fields.items():
            marks = [each for each in field.metadata if isinstance(each, NoEffect)]
            for mark in marks if name in params.model_fields_set else ():
                value = getattr(params, name)
                for number, each in value.items() if isinstance(value, dict) else [("", value)]:
                    mark.report(f"{field.alias or name}{number}", each)
        yield _notices.get()
    finally:
        _notices.reset(token)


def record_notices(request: str, notices: list[str]) -> None:
    """Add a request's warnings to the audit log."""
    what = f"{request}: {'; '.join(notices)}"[:MAX_CALL_CHARACTERS]
    event = event_log.Event(time=time.time(), kind="warning", what=what, who=current_caller().name)
    # As with the audit log's other entries, a full disk must not fail the request.
    with suppress(OSError):
        event_log.append_event(event, event_log.FOLDER)
