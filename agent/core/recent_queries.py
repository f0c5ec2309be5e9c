"""Lets the steps of an operation share one answer of a slow query, such as that for the CIB.

An answer is reused only for a moment, and only until this process does anything that could change
it or that orders it after another process: running a program, taking a lock, waiting, or calling
another member. The process then knows no less than one that is a little slower.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

MAX_AGE_SECONDS = 0.5


@dataclass
class _State:
    is_enabled: bool = False
    changes: int = 0
    answers: dict[object, tuple[float, str]] = field(default_factory=dict)


_state = _State()


def enable() -> None:
    """Share answers in this process and its forks. The node's service does this."""
    _state.is_enabled = True


def is_enabled() -> bool:
    """Return whether answers are shared."""
    return _state.is_enabled


def forget() -> None:
    """Discard all answers."""
    _state.changes += 1
    _state.answers = {}


@contextmanager
def possible_change() -> Iterator[None]:
    """Discard all answers after the block."""
    try:
        yield
    finally:
        forget()


def share(key: object, query: Callable[[], str]) -> str:
    """Return a recent answer, or else run the query, which must start exactly one program."""
    given, answer = _state.answers.get(key, (0.0, ""))
    if answer and time.monotonic() - given < MAX_AGE_SECONDS:
        return answer
    before = _state.changes
    answer = query()
    # Any further change is that of another thread.
    if _state.is_enabled and _state.changes == before + 1:
        _state.answers[key] = time.monotonic(), answer
    return answer
