"""The build's progress display: one line per step, with its duration.

On a terminal, the line of the running step shows its tool's latest output. Otherwise only the start
and the end of each step are printed. The full output goes to out/logs/STEP.log.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import TextIO

OutputListener = Callable[[str], None]


@dataclass
class BuildProgress:
    """Prints the build's progress.

    Attributes:
        logs: The directory for the tools' output.
        verbose: Also print that output.
    """

    logs: Path
    verbose: bool = False
    out: TextIO = field(default_factory=lambda: sys.stdout)
    started: float = field(default_factory=time.monotonic)

    @contextmanager
    def stage(self, name: str, detail: str) -> Iterator[OutputListener]:
        """Show a step while it runs. Yields the listener for its tools' output lines."""
        self.logs.mkdir(parents=True, exist_ok=True)
        begin = time.monotonic()
        with (self.logs / f"{name}.log").open("w") as log:

            def on_line(line: str) -> None:
                log.write(line + "\n")
                log.flush()
                if self.verbose:
                    print(f"    {line}", file=self.out, flush=True)
                elif self.out.isatty():
                    self._overwrite_line(begin, name, line.strip())

            if self.out.isatty():
                self._overwrite_line(begin, name, detail)
            else:
                print(f"  ...    {name:<11} {detail}", file=self.out, flush=True)
            yield on_line
        self._end_line(f"{time.monotonic() - begin:6.1f} s {name:<11} {detail}")

    def taken(self, name: str) -> None:
        """Report that a step's result came from the cache."""
        self._end_line(f"     -   {name:<11} from the cache")

    def total(self) -> float:
        """Return the seconds since the build started."""
        return time.monotonic() - self.started

    def _overwrite_line(self, begin: float, name: str, text: str) -> None:
        line = f"{time.monotonic() - begin:6.1f} s {name:<11} {text}"
        print(f"\r\033[K{line[:78]}", end="", file=self.out, flush=True)

    def _end_line(self, line: str) -> None:
        clear = "\r\033[K" if self.out.isatty() else ""
        print(f"{clear}{line}", file=self.out, flush=True)
