"""The process that runs one command for a thin client; see agent.service.launcher.thin_client."""

from __future__ import annotations

import fcntl
import io
import marshal
import os
import signal
import socket
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from agent.core.foreground import TERMINAL_OWNER
from agent.core.forking import die_when_readable, signal_when_readable
from agent.service.impersonation import become
from agent.service.launcher import thin_client

# Python's own status if it cannot flush the standard output at its exit.
NOT_FLUSHED = 120


def serve_command(
    connection: socket.socket, pid: int, uid: int, version: tuple[int, int], main: Callable[[], int]
) -> None:
    """Run the command of the client with these credentials. `main` reads it from `sys.argv`."""
    try:
        if not become(pid, uid):
            return
        connection.send(marshal.dumps((thin_client.READY, os.getpid(), version)))
        size, count = thin_client.MAX_MESSAGE_BYTES, thin_client.MAX_FILES
        data, files, _, _ = socket.recv_fds(connection, size, count)
        command = marshal.loads(data)
    except (OSError, EOFError, ValueError):
        return
    connection = _place_files(connection, files, command["files"])
    _adopt_settings(command)
    TERMINAL_OWNER.set(partial(_run_in_client, connection))
    _die_with_client(connection)
    status = _run(main)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    # A reader of the output must not wait until this large process has been torn down.
    for number in command["files"]:
        with suppress(OSError):
            os.close(number)
    connection.send(marshal.dumps((thin_client.EXIT, status)))


def _place_files(
    connection: socket.socket, received: Sequence[int], numbers: Sequence[int]
) -> socket.socket:
    """Give the client's files their places. The connection gets out of their way."""
    moved = []
    for each in (connection.detach(), *received):
        moved.append(fcntl.fcntl(each, fcntl.F_DUPFD_CLOEXEC, max(numbers) + 1))
        os.close(each)
    for each, number in zip(moved[1:], numbers, strict=True):
        os.dup2(each, number)
        os.close(each)
    return socket.socket(fileno=moved[0])


def _adopt_settings(command: dict[str, Any]) -> None:
    sys.argv[:] = command["arguments"]
    os.environb.clear()
    os.environb.update(command["environment"])
    os.umask(command["umask"])
    time.tzset()
    tempfile.tempdir = None
    encoding, errors = command["encoding"]
    sys.stdin = _open_stream(0, "rb", encoding, errors)
    sys.stdout = _open_stream(1, "wb", encoding, errors)
    sys.stderr = _open_stream(2, "wb", encoding, "backslashreplace")


def _open_stream(number: int, mode: str, encoding: str, errors: str) -> io.TextIOWrapper:
    by_line = number == 2 or os.isatty(number)
    return io.TextIOWrapper(open(number, mode, closefd=False), encoding, errors, "\n", by_line)


def _die_with_client(connection: socket.socket) -> None:
    """The client sends nothing more, so the connection becomes readable only if it is killed."""
    die_when_readable(connection.fileno())


def _run_in_client(connection: socket.socket, argv: list[str]) -> int:
    sys.stdout.flush()
    signal_when_readable(connection.fileno(), None)
    connection.send(marshal.dumps((thin_client.FOREGROUND, list(map(os.fspath, argv)))))
    reply = connection.recv(thin_client.MAX_MESSAGE_BYTES)
    if not reply:
        raise KeyboardInterrupt
    _die_with_client(connection)
    return int(marshal.loads(reply))


def _run(main: Callable[[], int]) -> int:
    """Return the status with which the interpreter would exit."""
    try:
        status = main()
    except SystemExit as ended:
        status = ended.code if isinstance(ended.code, int) else int(ended.code is not None)
    except BaseException:
        traceback.print_exc()
        status = 1
    try:
        sys.stdout.flush()
        sys.stderr.flush()
    except OSError:
        return NOT_FLUSHED
    return status
