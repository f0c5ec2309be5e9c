"""Quick tests start their programs without a copy of pytest's process.

`sh` forks, and to fork a process that has collected all tests takes several times longer than most
programs do: a quarter of the quick tests' time. The programs are the real ones, found by `sh`. It
starts them itself in tests of the laboratory and in all programs of the project that tests start;
tests/unit/agent/core/test_process.py has both give the same answers.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from subprocess import PIPE, Popen
from typing import Any

from agent.core.process import sh


class Spawning:
    """Stands in for `sh`, but for programs whose lines are heard as they come."""

    def __getattr__(self, name: str) -> Any:
        return getattr(sh, name)

    def Command(self, program: str) -> Callable[..., object]:
        return partial(_start, sh.Command(program))


def _start(program: sh.Command, *arguments: str, **options: Any) -> object:
    if "_out" in options:
        return program(*arguments, **options)
    started = _Program([str(program), *arguments], options)
    return started if "_bg" in options else started.wait()


class _Program:
    """As much of sh.RunningCommand as agent.core.process uses."""

    def __init__(self, argv: list[str], options: dict[str, Any]) -> None:
        given = options["_in"]
        given = given.encode() if isinstance(given, str) else given
        self._input, source = (given, PIPE) if isinstance(given, bytes) else (None, given)
        place = {"env": options["_env"], "cwd": options["_cwd"]}
        self._process = Popen(argv, stdin=source, stdout=PIPE, stderr=PIPE, **place)

    def kill(self) -> None:
        self._process.kill()

    def wait(self) -> _Program:
        if self._process.returncode is None:
            self.stdout, self.stderr = self._process.communicate(self._input)
            self.exit_code = self._process.returncode
        if self.exit_code:
            kind = "ErrorReturnCode" if self.exit_code > 0 else "SignalException"
            error = getattr(sh, f"{kind}_{abs(self.exit_code)}")
            raise error(str(self._process.args), self.stdout, self.stderr)
        return self
