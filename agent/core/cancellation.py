"""Cancellation of a task, which behaves like Ctrl-C: programs stop, and the plan is undone."""

from __future__ import annotations

import os
import signal
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from agent.core.wait import poll_until

# The time that a program has to clean up before it is killed.
GRACE_SECONDS = 30.0


class Cancelled(KeyboardInterrupt):
    """The task was cancelled."""


@dataclass
class _State:
    protected: int = 0
    pending: bool = False
    # One of the signals was SIGINT.
    interrupted: bool = False
    armed: bool = False
    # An uninterruptible block has ended, and no further step of a plan has begun.
    committed: bool = False
    # The processes that ran before the task began, and so are not its programs.
    earlier: frozenset[int] = frozenset()


_state = _State()


@contextmanager
def catch_cancellation() -> Iterator[None]:
    """Take SIGTERM and SIGINT as requests to cancel. Only the main thread can use this.

    A repeated signal does not interrupt the cleanup: when systemd stops a unit, a worker gets the
    signal from both systemd and its client. After a SIGINT, the block ends with KeyboardInterrupt
    whatever the task's outcome, so that the caller does not begin its next task.
    """
    numbers: list[signal.Signals] = [signal.SIGTERM]
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
        numbers.append(signal.SIGINT)
    before = {number: signal.signal(number, _handle_signal) for number in numbers}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
        interrupted, _state.pending, _state.interrupted = _state.interrupted, False, False
        if interrupted:
            raise KeyboardInterrupt


@contextmanager
def cancellable() -> Iterator[None]:
    """Raise Cancelled in this block, at most once, if cancellation is or has been requested."""
    _state.earlier = frozenset(list_descendants(os.getpid()))
    _state.armed = True
    try:
        raise_if_cancelled()
        yield
    finally:
        _state.armed = False


@contextmanager
def uninterruptible() -> Iterator[None]:
    """Defer cancellation in a block that cannot be undone.

    It takes effect at the next step of a plan after the block. Without one, the task succeeds.
    """
    _state.protected += 1
    try:
        yield
    finally:
        _state.committed = True
        _state.protected -= 1


def raise_if_cancelled() -> None:
    """Raise Cancelled if a cancellation is pending and not deferred."""
    _state.committed = False
    if _state.pending and _state.armed and not _state.protected:
        _state.armed = False
        # None of the task's programs may write while its work is undone.
        stop_programs(set(list_descendants(os.getpid())) - _state.earlier)
        raise Cancelled


def _handle_signal(number: int, _frame: object) -> None:
    _state.pending = True
    _state.interrupted |= number == signal.SIGINT
    if not _state.committed:
        raise_if_cancelled()


def choose_interrupt_signal(pid: int) -> signal.Signals:
    """Return the signal that asks one of this process's programs to end.

    A script's background job ignores SIGINT, and its programs inherit that. One that handles SIGINT
    anyway must still get it: virsh aborts its job then, but leaves it running after SIGTERM.
    """
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        with suppress(OSError):
            ignored = Path(f"/proc/{pid}/status").read_bytes().partition(b"\nSigIgn:")[2].split()[0]
            if int(ignored, 16) & (1 << (signal.SIGINT - 1)):
                return signal.SIGTERM
    return signal.SIGINT


def stop_programs(running: Collection[int]) -> None:
    """Interrupt these processes, kill them after a grace period, and wait until they have ended."""
    for kill in (False, True):
        for pid in filter(_is_running, running):
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL if kill else choose_interrupt_signal(pid))
        poll_until(bool, lambda: not any(map(_is_running, running)), GRACE_SECONDS)


def list_descendants(parent: int) -> list[int]:
    """Return the IDs of all processes below this one."""
    children: list[int] = []
    with suppress(OSError):
        for thread in Path(f"/proc/{parent}/task").iterdir():
            with suppress(OSError):
                children += map(int, (thread / "children").read_text().split())
    return [pid for child in children for pid in (child, *list_descendants(child))]


def _is_running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[0] != b"Z"
    except OSError:
        return False
