"""Runs one program to its end, with `subprocess` or with `sh`. Callers use `process.run`."""

from __future__ import annotations

import logging
import os
import select
import shutil
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from io import BytesIO
from pathlib import Path
from subprocess import DEVNULL, PIPE, Popen
from threading import Event, Timer

from agent.core.errors import CommandTimeout, ToolMissing
from agent.core.library_call import LibraryCall, LibraryError

CHUNK_BYTES = 1 << 16
# A daemon that a program leaves behind may keep its output open for good.
LINGER_MILLISECONDS = 2000

# sh would log a program's standard input, which carries secrets.
logging.getLogger("sh").setLevel(logging.WARNING)


@dataclass(frozen=True)
class Invocation:
    """A program to run. `on_line` receives each line of its output, with the line break."""

    argv: tuple[str, ...]
    input: bytes | None = field(repr=False)
    env: Mapping[str, str] = field(repr=False)
    cwd: Path | None
    timeout: float | None
    on_line: Callable[[str], None] | None


# The exit status, standard output and standard error.
Outcome = tuple[int, bytes, bytes]
Executor = Callable[[Invocation], Outcome]


def execute_with_subprocess(call: Invocation) -> Outcome:
    """Run a program without copying this process, which would take 10 ms in the node's service.

    sh runs the programs whose lines are received as they come. Raises ToolMissing, CommandTimeout.
    """
    if isinstance(call.argv, LibraryCall):
        return _call_library(call.argv)
    if call.on_line:
        return execute_with_sh(call)
    argv, source = [_find(call.argv[0]), *call.argv[1:]], DEVNULL if call.input is None else PIPE
    program = Popen(argv, stdin=source, stdout=PIPE, stderr=PIPE, env=call.env, cwd=call.cwd)

    def wait() -> Outcome:
        try:
            stdout, stderr = _communicate(program, memoryview(call.input or b""))
        finally:
            for pipe in filter(None, (program.stdin, program.stdout, program.stderr)):
                pipe.close()
            # This reaps a program that a cancellation has stopped.
            program.poll()
        return program.wait(), stdout, stderr

    return _wait_or_kill(call, wait, program.kill)


def execute_with_sh(call: Invocation) -> Outcome:
    """Run a program with `sh`, without its defaults for interactive use.

    Raises ToolMissing or CommandTimeout.
    """
    if isinstance(call.argv, LibraryCall):
        return _call_library(call.argv)
    # Most commands of a node never need it, and it is slow to import.
    import sh

    options: dict[str, object] = {"_out_bufsize": CHUNK_BYTES}
    if call.on_line:
        options = {"_out": call.on_line, "_err": call.on_line, "_out_bufsize": 1}
    with open(os.devnull, "rb") as devnull:
        try:
            program = sh.Command(_find(call.argv[0]))(
                *call.argv[1:],
                _in=call.input or devnull,
                _env=dict(call.env),
                _cwd=call.cwd and os.fspath(call.cwd),
                _tty_out=False,
                _decode_errors="replace",
                # With True instead of 1, sh would make the program ignore SIGHUP.
                _bg=1,
                _bg_exc=False,
                _return_cmd=True,
                **options,
            )
        except sh.ForkException:
            return _execute_unstarted(call)

        def wait() -> Outcome:
            try:
                done = program.wait()
            except sh.ErrorReturnCode as error:
                done = error
            return done.exit_code, done.stdout, done.stderr

        return _wait_or_kill(call, wait, program.kill)


def _call_library(call: LibraryCall) -> Outcome:
    try:
        return 0, os.fsencode(call.function() or ""), b""
    except (OSError, LibraryError) as error:
        return 1, b"", os.fsencode(str(error))


def _execute_unstarted(call: Invocation) -> Outcome:
    """sh cannot pass a file name that is not valid text, and turns an OSError into a traceback."""
    status, stdout, stderr = execute_with_subprocess(replace(call, on_line=None))
    if not call.on_line:
        return status, stdout, stderr
    for line in (*BytesIO(stdout), *BytesIO(stderr)):
        call.on_line(line.decode(errors="replace"))
    return status, b"", b""


def _find(program: str) -> str:
    if path := shutil.which(program):
        return os.path.abspath(path)
    raise ToolMissing(program)


def _wait_or_kill(
    call: Invocation, wait: Callable[[], Outcome], kill: Callable[[], None]
) -> Outcome:
    """The timeouts of both libraries poll, which delays every call; sh's by 0.1 s."""
    if not call.timeout:
        return wait()
    expired = Event()

    def expire() -> None:
        expired.set()
        with suppress(ProcessLookupError):
            kill()

    timer = Timer(call.timeout, expire)
    timer.start()
    try:
        outcome = wait()
    finally:
        timer.cancel()
    if expired.is_set() and outcome[0]:
        raise CommandTimeout(call.argv, call.timeout)
    return outcome


def _communicate(program: Popen[bytes], rest: memoryview) -> list[bytes]:
    """Unlike `Popen.communicate`, this does not wait for the daemons that a program has started."""
    poll, source = select.poll(), program.stdin
    outputs = {x.fileno(): bytearray() for x in (program.stdout, program.stderr) if x}
    unfinished = set(outputs)
    for number in outputs:
        poll.register(number, select.POLLIN)
    if source:
        os.set_blocking(source.fileno(), False)
        poll.register(source, select.POLLOUT)
    while unfinished or (source and not source.closed):
        ready = poll.poll(LINGER_MILLISECONDS)
        # The program may have written and exited since the wait ended.
        if not ready and program.poll() is not None and not poll.poll(0):
            break
        for number, _ in ready:
            if source and number not in outputs:
                rest = _send(number, rest)
                if not rest:
                    poll.unregister(number)
                    source.close()
            elif data := os.read(number, CHUNK_BYTES):
                outputs[number] += data
            else:
                poll.unregister(number)
                unfinished.remove(number)
    return list(map(bytes, outputs.values()))


def _send(pipe: int, data: memoryview) -> memoryview:
    """Write some of the input, and return the rest. A program may exit without reading it."""
    try:
        return data[os.write(pipe, data[:CHUNK_BYTES]) :]
    except BrokenPipeError:
        return data[:0]
