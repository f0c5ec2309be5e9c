"""Prints an operation's messages, and draws a progress bar if standard error is a terminal."""

from __future__ import annotations

import shutil
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta

from agent.core.cli_terminal import is_terminal
from agent.core.progress import Message, listening
from agent.core.sizes import format_bytes

BAR_CHARACTERS = 20
ERASE_LINE = "\r\x1b[K"


@contextmanager
def printing_messages() -> Iterator[None]:
    """Print the messages that the block reports."""
    printer = _Printer()
    try:
        with listening(printer.show):
            yield
    finally:
        printer.erase_bar()


def format_progress(message: Message, bytes_per_second: float = 0) -> str:
    """Format a transfer's bar, bytes and remaining time, as far as they are known."""
    if not message.total:
        return format_bytes(message.done)
    done = min(message.done, message.total)
    bar = ("#" * (done * BAR_CHARACTERS // message.total)).ljust(BAR_CHARACTERS, "-")
    text = f"[{bar}] {format_bytes(done)} of {format_bytes(message.total)}"
    if bytes_per_second <= 0:
        return text
    return f"{text}, {timedelta(seconds=round((message.total - done) / bytes_per_second))} left"


class _Printer:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._has_bar = False
        # The time and bytes of each transfer's first report.
        self._starts: dict[str, tuple[float, int]] = {}

    def show(self, message: Message) -> None:
        with self._lock:
            if message.kind == "progress":
                self._draw_bar(message)
                return
            self.erase_bar()
            prefix = "warning: " if message.kind == "warning" else ""
            stream = sys.stdout if message.kind == "output" else sys.stderr
            print(prefix + message.text, file=stream, flush=True)

    def erase_bar(self) -> None:
        if self._has_bar:
            self._has_bar = False
            print(ERASE_LINE, end="", file=sys.stderr, flush=True)

    def _draw_bar(self, message: Message) -> None:
        if not is_terminal(sys.stderr):
            return
        now = time.monotonic()
        since, first = self._starts.setdefault(message.text, (now, message.done))
        bar = format_progress(message, (message.done - first) / max(now - since, 1e-3))
        # A line that wraps could not be erased.
        width = shutil.get_terminal_size().columns - 1
        label = "".join(filter(str.isprintable, message.text))[: max(width - len(bar) - 1, 0)]
        print(ERASE_LINE + f"{label} {bar}"[:width], end="", file=sys.stderr, flush=True)
        self._has_bar = True
