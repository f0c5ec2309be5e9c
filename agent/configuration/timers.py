"""Has systemd revert an unconfirmed change, which must not depend on the node's service."""

from __future__ import annotations

import math
import time

from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.runtime.tasks import runner

SECONDS = 60


def schedule_revert(name: str, deadline: float) -> None:
    """Synchronize when a change expires, even if its author's session is gone by then.

    Raises SlipwayError, so that a change is not applied without its timer.
    """
    unit = f"slipway-configuration-revert-{name}-{deadline:.0f}"
    schedule_command(unit, deadline - time.time(), "config sync")


def schedule_command(unit: str, seconds: float, line: str) -> None:
    """Run a command of Slipway once after this time, if systemd runs. Raises CommandFailed."""
    if not runner.SYSTEMD_MARKER.exists():
        return
    delay = max(math.ceil(seconds), 0) + 1
    argv = ["systemd-run", "--quiet", "--collect", f"--unit={unit}", f"--on-active={delay}"]
    argv += ["--timer-property=AccuracySec=1s", "/usr/bin/slipway", *line.split()]
    try:
        run(argv, timeout=SECONDS)
    except CommandFailed:
        if run(["systemctl", "is-active", f"{unit}.timer"], check=False, timeout=SECONDS).status:
            raise
