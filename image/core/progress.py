"""The build's progress display: one line per step, with its duration, and the remaining time.

On a terminal, the last line shows the running steps and their tools' latest output. Otherwise only
the start and the end of each step are printed. The full output goes to out/logs/STEP.log.
"""

from __future__ import annotations

import math
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from threading import RLock
from typing import TextIO

OutputListener = Callable[[str], None]
CLEAR_LINE = "\r\033[K"


@dataclass
class BuildProgress:
    """Prints the progress of steps that run in several threads.

    Attributes:
        logs: The directory for the tools' output.
        verbose: Also print that output.
        estimate: Returns the remaining seconds, given the seconds that each step has run so far.
            Those of a finished step are infinite.
    """

    logs: Path
    verbose: bool = False
    out: TextIO = field(default_factory=lambda: sys.stdout)
    started: float = field(default_factory=time.monotonic)
    estimate: Callable[[Mapping[str, float]], float] = lambda _spent: 0
    _begun: dict[str, float] = field(default_factory=dict, init=False)
    _latest: str = field(default="", init=False)
    _lock: RLock = field(default_factory=RLock, init=False)

    @contextmanager
    def stage(self, name: str, detail: str) -> Iterator[OutputListener]:
        """Show a step while it runs. Yields the listener for its tools' output lines."""
        self.logs.mkdir(parents=True, exist_ok=True)
        begin = time.monotonic()
        with self._lock:
            self._begun[name] = begin
        with (self.logs / f"{name}.log").open("w") as log:

            def on_line(line: str) -> None:
                log.write(line + "\n")
                log.flush()
                self._latest = line.strip()
                if self.verbose:
                    self.say(f"    {name}: {line}")

            if not self.out.isatty():
                self.say(f"  ...    {name:<15} {detail} ({self._format_remaining()})")
            try:
                yield on_line
            finally:
                self._begun[name] = -math.inf
        self.say(f"{time.monotonic() - begin:6.1f} s {name:<15} {detail}")

    def taken(self, name: str) -> None:
        """Report that a step's result came from the cache."""
        self.say(f"     -   {name:<15} from the cache")

    def total(self) -> float:
        """Return the seconds since the build started."""
        return time.monotonic() - self.started

    def say(self, line: str) -> None:
        """Print a line that stays."""
        with self._lock:
            print(f"{CLEAR_LINE if self.out.isatty() else ''}{line}", file=self.out, flush=True)

    def redraw(self) -> None:
        """Update the last line of a terminal."""
        with self._lock:
            running = ", ".join(name for name, begin in self._begun.items() if begin > -math.inf)
            if running and self.out.isatty():
                line = f"{self._format_remaining()}; {running}: {self._latest}"
                print(f"{CLEAR_LINE}{line[:78]}", end="", file=self.out, flush=True)

    def _format_remaining(self) -> str:
        with self._lock:
            spent = {name: time.monotonic() - begin for name, begin in self._begun.items()}
        return f"about {max(math.ceil(self.estimate(spent) / 60), 1)} min left"
