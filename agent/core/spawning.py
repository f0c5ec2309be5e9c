"""Starts programs with sh's interface, but without copying the process.

sh forks, which takes 10 ms in a process of the node's service; subprocess uses vfork. sh itself
runs the programs whose lines are received as they come.
"""

from __future__ import annotations

import os
import select
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from subprocess import PIPE, Popen
from typing import Any

import sh

CHUNK_BYTES = 1 << 16
# A daemon that a program leaves behind may keep its output open for good.
LINGER_MILLISECONDS = 2000


class Spawning:
    """Stands in for the module `sh`."""

    def __getattr__(self, name: str) -> Any:
        return getattr(sh, name)

    def Command(self, program: str) -> Callable[..., Any]:
        """Find a program, and return the function that starts it."""
        return partial(_start, sh.Command(program))


def _start(program: sh.Command, *arguments: str, **options: Any) -> Any:
    if "_out" in options:
        return program(*arguments, **options)
    started = _Program([str(program), *arguments], options)
    return started if "_bg" in options else started.wait()


class _Program:
    """As much of sh.RunningCommand as agent.core.process uses."""

    def __init__(self, argv: list[str], options: dict[str, Any]) -> None:
        given = options["_in"]
        given = given.encode() if isinstance(given, str) else given
        self._input, source = (given, PIPE) if isinstance(given, bytes) else (b"", given)
        place = {"env": options["_env"], "cwd": options["_cwd"]}
        self._process = Popen(argv, stdin=source, stdout=PIPE, stderr=PIPE, **place)

    def kill(self) -> None:
        self._process.kill()

    def wait(self) -> _Program:
        if self._process.returncode is None:
            try:
                self.stdout, self.stderr = self._exchange()
            finally:
                process = self._process
                for pipe in filter(None, (process.stdin, process.stdout, process.stderr)):
                    pipe.close()
                # This reaps a program that a cancellation has stopped.
                process.poll()
            self.exit_code = self._process.wait()
        if self.exit_code:
            kind = "ErrorReturnCode" if self.exit_code > 0 else "SignalException"
            error = getattr(sh, f"{kind}_{abs(self.exit_code)}")
            raise error(str(self._process.args), self.stdout, self.stderr)
        return self

    def _exchange(self) -> list[bytes]:
        process, poll, rest = self._process, select.poll(), memoryview(self._input)
        outputs = {x.fileno(): bytearray() for x in (process.stdout, process.stderr) if x}
        unfinished = set(outputs)
        for number in outputs:
            poll.register(number, select.POLLIN)
        if process.stdin:
            os.set_blocking(process.stdin.fileno(), False)
            poll.register(process.stdin, select.POLLOUT)
        while unfinished or (process.stdin and not process.stdin.closed):
            ready = poll.poll(LINGER_MILLISECONDS)
            # The program may have written and exited since the wait ended.
            if not ready and process.poll() is not None and not poll.poll(0):
                break
            for number, _ in ready:
                if number not in outputs:
                    rest = self._send(rest, poll)
                elif data := os.read(number, CHUNK_BYTES):
                    outputs[number] += data
                else:
                    poll.unregister(number)
                    unfinished.remove(number)
        return list(map(bytes, outputs.values()))

    def _send(self, data: memoryview, poll: select.poll) -> memoryview:
        """Write some of the input, and return the rest. A program may exit without reading it."""
        pipe, written = self._process.stdin, len(data)
        if pipe:
            with suppress(BrokenPipeError):
                written = os.write(pipe.fileno(), data[:CHUNK_BYTES])
            if written == len(data):
                poll.unregister(pipe)
                pipe.close()
        return data[written:]
