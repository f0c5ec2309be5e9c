"""The per-guest lock: one operation at a time changes a guest on this node.

The lock is a file lock, so it ends with its holder. It is named after the guest, whatever the
guest's kind, so an operation can take it before it reads anything. An operation that holds it may
call another one, directly or through Slipway's command line.

Hooks and resource agents never wait for it: libvirt and Pacemaker call them on behalf of an
operation that may hold the lock and wait for them.
"""

from __future__ import annotations

import fcntl
import os
import re
import secrets
import time
from collections.abc import Collection, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import TextIO
from urllib.parse import quote, unquote

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import export_variable, read_variable
from agent.core.progress import report_note

FOLDER = Path("/run/slipway/guest-locks")
# The tokens of the locks that this operation, or the one that started it, holds.
TOKENS = "SLIPWAY_GUEST_LOCKS"
POLL_SECONDS = 0.1
# Longer names share a lock, because the length of a file name is limited.
NAME_CHARACTERS = 200


# A task has a process of its own, and its steps may run in other contexts and threads.
_taken: list[set[str]] = []


class GuestBusy(SlipwayError):
    """Another operation held the guest's lock until the timeout."""

    code = ErrorCode.CONFLICT


@contextmanager
def lock_guest(
    name: str,
    operation: str,
    *,
    skip: bool = False,
    timeout: float | None = None,
    folder: Path | None = None,
) -> Iterator[None]:
    """Hold the guest's lock. While another operation holds it, report that one and wait.

    name: the guest's name, such as "web".
    operation: the holder's description that waiting commands print, such as "backup".
    skip: take no lock, as for --explain. timeout: seconds to wait; None waits without a limit.
    Raises GuestBusy, OSError.
    """
    if skip:
        yield
        return
    for names in _taken:
        names.add(name)
    with _open_lock(name, folder or FOLDER) as file, ExitStack() as stack:
        tokens = read_variable(TOKENS).split()
        free = _try_lock(file)
        if free or _read_holder(file)[0] not in tokens:
            if not free:
                _wait_for_lock(file, name, timeout)
            tokens.append(stack.enter_context(_record_holder(file, operation)))
        with export_variable(TOKENS, " ".join(tokens)):
            yield


@contextmanager
def lock_guests(
    names: Iterable[str], operation: str, *, skip: bool = False, shared: Collection[str] = ()
) -> Iterator[None]:
    """Hold the locks of several guests. They are taken in one order, which prevents deadlocks.

    shared: the guests that the operation only reads. Other readers may hold their locks too.
    """
    with ExitStack() as stack:
        for name in sorted(names):
            if name in shared and not skip:
                _share_lock(stack.enter_context(_open_lock(name, FOLDER)), name)
            else:
                stack.enter_context(lock_guest(name, operation, skip=skip))
        yield


@contextmanager
def noting_locked_guests() -> Iterator[set[str]]:
    """Yield a set that receives the name of each guest whose lock the block takes."""
    _taken.append(names := set[str]())
    try:
        yield names
    finally:
        _taken.pop()


def list_holders() -> dict[str, tuple[str, int]]:
    """Return the operation and the process that hold each guest's lock. It takes no lock."""
    holders = {}
    for path in FOLDER.glob("*.lock"):
        with suppress(FileNotFoundError):
            found = re.match(r"\S+ (.*) \(process (\d+),", path.read_text(errors="replace"))
            # A process that was killed has left its description.
            if found and Path("/proc", found[2]).exists():
                holders[unquote(path.stem)] = found[1], int(found[2])
    return holders


def seems_locked(name: str) -> bool:
    """Return whether a guest's lock has a holder, which may have been killed. It takes no lock."""
    with _open_lock(name, FOLDER) as file:
        return bool(_read_holder(file)[0])


def _share_lock(file: TextIO, name: str) -> None:
    if not _try_lock(file, fcntl.LOCK_SH):
        token, holder = _read_holder(file)
        if token not in read_variable(TOKENS).split():
            report_note(
                f"slipway: the guest {name} is locked by {holder}; waiting for it to finish"
            )
            fcntl.flock(file, fcntl.LOCK_SH)


def _open_lock(name: str, folder: Path) -> TextIO:
    folder.parent.mkdir(parents=True, exist_ok=True)
    # A user who could open a lock could block every operation.
    folder.mkdir(mode=0o700, exist_ok=True)
    file_name = quote(os.fsencode(name), safe="")[:NAME_CHARACTERS]
    return (folder / f"{file_name}.lock").open("a+", encoding="utf-8", errors="replace")


def _try_lock(file: TextIO, mode: int = fcntl.LOCK_EX) -> bool:
    try:
        fcntl.flock(file, mode | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _wait_for_lock(file: TextIO, name: str, timeout: float | None) -> None:
    message = f"the guest {name} is locked by {_read_holder(file)[1]}"
    if timeout != 0:
        report_note(f"slipway: {message}; waiting for it to finish")
    if timeout is None:
        fcntl.flock(file, fcntl.LOCK_EX)
        return
    deadline = time.monotonic() + timeout
    while not _try_lock(file):
        if time.monotonic() >= deadline:
            raise GuestBusy(
                f"the guest {name} is locked by {_read_holder(file)[1]}",
                hint="try again when that operation has finished, or stop its process",
            )
        time.sleep(POLL_SECONDS)


def _read_holder(file: TextIO) -> tuple[str, str]:
    """Return the holder's token and description."""
    file.seek(0)
    token, _, description = file.read().strip().partition(" ")
    return token, description or "another operation"


@contextmanager
def _record_holder(file: TextIO, operation: str) -> Iterator[str]:
    token, since = secrets.token_hex(8), time.strftime("%Y-%m-%d %H:%M:%S")
    file.truncate(0)
    file.write(f"{token} {operation} (process {os.getpid()}, since {since})\n")
    file.flush()
    try:
        yield token
    finally:
        file.truncate(0)
