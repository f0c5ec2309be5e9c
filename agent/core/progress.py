"""The callback through which libraries report progress and warnings, instead of printing them.

The command line, the node's service and the task runner each install a listener. It belongs to the
whole process, so that threads can report too; a process runs one operation at a time.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Literal

from agent.core.errors import SlipwayError
from agent.core.urls import mask_secrets

METER_SECONDS = 1.0
log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Message:
    """A report of a running operation.

    Attributes:
        kind: The command line prints "output" on standard output, and "note" and "warning" on
            standard error. It shows "progress" as a bar, and only on a terminal.
        done: The bytes transferred so far, for "progress".
        total: The bytes to transfer; 0 if unknown.
    """

    kind: Literal["output", "note", "warning", "progress"]
    text: str
    done: int = 0
    total: int = 0


Listener = Callable[[Message], None]


def _log_message(message: Message) -> None:
    if message.kind != "progress":
        log.log(logging.INFO if message.kind == "output" else logging.WARNING, "%s", message.text)


_listeners: list[Listener] = [_log_message]


@contextmanager
def listening(listener: Listener) -> Iterator[None]:
    """Send all messages to this listener for the duration of the block."""
    _listeners.append(listener)
    try:
        yield
    finally:
        _listeners.pop()


def current_listener() -> Listener:
    """Return the listener that receives messages now."""
    return _listeners[-1]


def report_output(text: str) -> None:
    """Report a step or a partial result that belongs to the command's output."""
    current_listener()(Message("output", text))


def report_note(text: str) -> None:
    """Report what the operation is doing or waiting for."""
    current_listener()(Message("note", mask_secrets(text)))


def warn(text: str) -> None:
    """Report a problem that does not stop the operation."""
    printable = "".join(x if x.isprintable() else "?" for x in mask_secrets(text))
    current_listener()(Message("warning", printable))


def report_progress(text: str, done: int, total: int = 0) -> None:
    """Report the bytes that a transfer has done, about once a second."""
    current_listener()(Message("progress", text, done, total))


@dataclass(frozen=True)
class Meter:
    """Measures a transfer that another program performs. `read` returns bytes done and total."""

    text: str
    read: Callable[[], tuple[int, int]]


@contextmanager
def metering(meter: Meter) -> Iterator[None]:
    """Report a meter's readings while the block runs. A failed reading is skipped."""
    ended = threading.Event()

    def poll() -> None:
        while not ended.wait(METER_SECONDS):
            with suppress(SlipwayError, OSError):
                reading = meter.read()
                if not ended.is_set():
                    report_progress(meter.text, *reading)

    # The thread is not joined, because a reading may hang on a dead storage server.
    threading.Thread(target=poll, daemon=True).start()
    try:
        yield
    finally:
        ended.set()
