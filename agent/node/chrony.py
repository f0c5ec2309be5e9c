"""Commands for the running chronyd, which is the only program that changes this node's clock."""

from __future__ import annotations

import math
import time
from dataclasses import dataclass
from pathlib import Path

from agent.core.process import run

SOCKET = Path("/run/chrony/chronyd.sock")
TIMEOUT_SECONDS = 60


@dataclass(frozen=True)
class Chrony:
    """The chronyd behind a socket. Methods raise CommandFailed while it does not run."""

    socket: Path = SOCKET

    def send(self, *commands: str, check: bool = True) -> None:
        """Run chronyc commands in order, up to the first that fails. Times are in UTC."""
        argv = ["chronyc", "-h", str(self.socket), "-m", *commands]
        run(argv, env={"TZ": "UTC"}, timeout=TIMEOUT_SECONDS, check=check)

    def wait_for_source(self, seconds: int) -> None:
        """Return when chrony has selected a time source, or after this timeout."""
        self.send(f"waitsync {seconds} 0 0 1", check=False)

    def step(self, offset: float) -> None:
        """Set the clock to the system time plus this many seconds."""
        # chrony would derive a frequency error from two manual samples.
        self.send("manual on", "manual reset", "makestep 0.1 3")
        # settime accepts only whole seconds.
        target = time.time() + offset
        second = math.ceil(target)
        time.sleep(second - target)
        self.send(time.strftime("settime %Y-%m-%d %H:%M:%S", time.gmtime(second)), "manual off")
