"""Run external programs in a clean environment, and report their failures."""

from __future__ import annotations

import fcntl
import logging
import os
import shlex
import subprocess
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from io import BufferedIOBase, BufferedReader
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, cast

from agent.core.cancellation import choose_interrupt_signal
from agent.core.errors import CommandFailed, SlipwayError, ToolMissing
from agent.core.executors import Executor, Invocation, execute_with_sh, execute_with_subprocess
from agent.core.library_call import convert_to_words
from agent.core.urls import mask_secrets

log = logging.getLogger(__name__)
# Tests replace this to simulate programs and to inject faults.
execute: Executor = execute_with_subprocess

Argument = str | Path
# Programs get only this environment. Their messages are in English, so they can be parsed.
ENVIRONMENT = {
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "LC_ALL": "C.UTF-8",
    "HOME": "/root",
    "DEBIAN_FRONTEND": "noninteractive",
}
# An error includes this much of the end of a failed program's output.
ERROR_CHARACTERS = 2000
ERROR_LINES = 40
# The largest pipe that Linux allows by default; a larger one needs fewer context switches.
PIPE_BYTES = 1 << 20
# The time that a program in the background has to clean up before it is killed.
STOP_SECONDS = 60
_exported: ContextVar[Mapping[str, str]] = ContextVar("exported")


@dataclass(frozen=True)
class ProcessResult:
    """A finished program's exit status and its output, decoded as UTF-8."""

    argv: tuple[str, ...]
    status: int
    stdout: str
    stderr: str


def use_sh() -> None:
    """Make `run` start every program with `sh`, as the builder and the installer do."""
    global execute
    execute = execute_with_sh


@contextmanager
def export_variable(name: str, value: str) -> Iterator[None]:
    """Add a variable to the environment of every program that this thread runs in the context."""
    before = _exported.set({**_exported.get({}), name: value})
    try:
        yield
    finally:
        _exported.reset(before)


def read_variable(name: str) -> str:
    """Return a variable that this thread has exported or this process has inherited, or ""."""
    return _exported.get({}).get(name, os.environ.get(name, ""))


def run(
    argv: Sequence[Argument],
    *,
    check: bool = True,
    input: str | bytes | None = None,
    env: Mapping[str, str] | None = None,
    timeout: float | None = None,
    cwd: Path | None = None,
    on_line: Callable[[str], None] | None = None,
) -> ProcessResult:
    """Run a program and wait until it exits.

    Args:
        argv: The program and its arguments, never a shell string. Every local user can see them, so
            pass secrets through `input`, which is not logged.
        check: Raise CommandFailed unless the exit status is 0.
        env: Variables to add to the clean environment that every program gets.
        timeout: Seconds after which the program is killed and CommandTimeout is raised.
        on_line: Receives each line of standard output and standard error as it arrives. The result
            then contains no standard output.

    Raises ToolMissing, CommandFailed or CommandTimeout.
    """
    words = convert_to_words(argv)
    log.debug("run: %s", mask_secrets(shlex.join(words)))
    tail: deque[str] = deque(maxlen=ERROR_LINES)

    def collect(line: str) -> None:
        tail.append(line)
        if on_line:
            on_line(line.rstrip("\n"))

    data = input.encode() if isinstance(input, str) else input
    variables = {**ENVIRONMENT, **_exported.get({}), **(env or {})}
    call = Invocation(words, data, variables, cwd, timeout, collect if on_line else None)
    status, stdout, stderr = execute(call)
    result = ProcessResult(words, status, _text(stdout), _text(stderr))
    if check and result.status != 0:
        output = "".join(tail) if on_line else (result.stderr.strip() or result.stdout)
        raise CommandFailed(words, result.status, output.strip()[-ERROR_CHARACTERS:])
    return result


@contextmanager
def stream_output(argv: Sequence[str], source: BufferedReader) -> Iterator[BufferedIOBase]:
    """Run a filter on an open file, and yield its output as a pipe. sh would copy it in a thread.

    The program is killed if the block stops reading early. If it has exited with an error,
    CommandFailed is raised, also instead of an error of the block. Raises ToolMissing.
    """
    with TemporaryFile() as errors:
        try:
            program = subprocess.Popen(
                argv, stdin=source, stdout=subprocess.PIPE, stderr=errors, env=ENVIRONMENT
            )
        except FileNotFoundError as error:
            raise ToolMissing(argv[0]) from error
        pipe = cast(BufferedReader, program.stdout)
        with suppress(OSError):
            fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, PIPE_BYTES)

        def check_status() -> None:
            if not pipe.peek(1) and program.wait():
                errors.seek(0)
                output = _text(errors.read()).strip()[-ERROR_CHARACTERS:]
                raise CommandFailed(tuple(argv), program.returncode, output)

        with program:
            try:
                yield pipe
            except SlipwayError:
                check_status()
                raise
            else:
                check_status()
            finally:
                program.kill()


@dataclass(frozen=True)
class Program:
    """A program that runs beside the caller; see `start_program`."""

    argv: tuple[str, ...]
    _process: subprocess.Popen[bytes]
    _errors: IO[bytes]

    @property
    def has_exited(self) -> bool:
        """Whether the program has ended."""
        return self._process.poll() is not None

    def read_errors(self) -> str:
        """Return the start of what it has written to its standard error so far."""
        return _text(os.pread(self._errors.fileno(), PIPE_BYTES, 0))

    def send(self, text: str) -> None:
        """Write a short text to its standard input. Raises OSError."""
        cast(IO[bytes], self._process.stdin).write(text.encode())

    def fileno(self) -> int:
        """Return the descriptor of its standard output, for `select`."""
        return cast(IO[bytes], self._process.stdout).fileno()

    def read(self, length: int) -> bytes:
        """Return up to this many bytes of its standard output; none at the end."""
        return cast(IO[bytes], self._process.stdout).read(length)

    def wait(self) -> ProcessResult:
        """Wait until it exits. The result has no standard output."""
        status = self._process.wait()
        self._errors.seek(0)
        return ProcessResult(self.argv, status, "", _text(self._errors.read()))


@contextmanager
def start_program(
    argv: Sequence[Argument], env: Mapping[str, str] | None = None
) -> Iterator[Program]:
    """Run a program during the block. Then close its input, interrupt it, and wait until it exits.

    Raises ToolMissing.
    """
    words, pipe = tuple(map(str, argv)), subprocess.PIPE
    log.debug("start: %s", shlex.join(words))
    variables = {**ENVIRONMENT, **(env or {})}
    with TemporaryFile() as errors:
        try:
            process = subprocess.Popen(words, 0, None, pipe, pipe, errors, env=variables)
        except FileNotFoundError as error:
            raise ToolMissing(words[0]) from error
        with process:
            with suppress(OSError):
                fcntl.fcntl(cast(IO[bytes], process.stdout), fcntl.F_SETPIPE_SZ, PIPE_BYTES)
            try:
                yield Program(words, process, errors)
            finally:
                process.send_signal(choose_interrupt_signal(process.pid))
                with suppress(subprocess.TimeoutExpired):
                    process.communicate(timeout=STOP_SECONDS)
                process.kill()


def _text(data: bytes) -> str:
    return data.decode("utf-8", errors="replace")
