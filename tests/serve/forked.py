"""The server's command in a process that has read its modules already.

To read them takes longer than most tests need the server. test_dhcp.py and the laboratory start it
as people do.
"""

from __future__ import annotations

import multiprocessing
import os
import signal
import sys
from pathlib import Path
from subprocess import TimeoutExpired

from image.__main__ import main

CONTEXT = multiprocessing.get_context("forkserver")
CONTEXT.set_forkserver_preload(["tests.serve.preloaded"])


class Forked:
    """As much of subprocess.Popen as tests use."""

    def __init__(self, arguments: list[str], log: Path) -> None:
        log.touch()
        self._process = CONTEXT.Process(target=_run, args=(arguments, log), daemon=True)
        self._process.start()
        self.pid = self._process.pid

    def poll(self) -> int | None:
        return self._process.exitcode

    def wait(self, seconds: float) -> int:
        self._process.join(seconds)
        if self._process.exitcode is None:
            raise TimeoutExpired("the server", seconds)
        return self._process.exitcode

    def send_signal(self, how: signal.Signals) -> None:
        if self.poll() is None:
            os.kill(self.pid, how)

    def kill(self) -> None:
        self._process.kill()


def _run(arguments: list[str], log: Path) -> None:
    with log.open("ab") as file:
        for stream in (sys.stdout, sys.stderr):
            os.dup2(file.fileno(), stream.fileno())
    sys.exit(main(arguments))
