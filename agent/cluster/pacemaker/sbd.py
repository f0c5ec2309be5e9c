"""sbd, the daemon that fences a node through its watchdog: how it is set up here."""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from pathlib import Path

from agent.cluster.pacemaker import cib
from agent.cluster.pacemaker.guard import guarded_write
from agent.core.command import run
from agent.core.commands import Command, command
from agent.core.errors import CommandFailed, CommandTimeout
from agent.node.systemd import Systemd

UNIT = "sbd.service"
SETTINGS = Path("/etc/default/sbd")
PROPERTY = "stonith-watchdog-timeout"
SET_SECONDS = 600
# To learn what it can takes longer than to ask it.
_SYSTEMD = Systemd()


@dataclass(frozen=True)
class Sbd:
    """enabled: it starts with the cluster; running: it does now; seconds: 0 when not set.

    watchdog_seconds: after which the watchdog resets this node; fencing_seconds: how long the
    cluster waits for that.
    """

    enabled: bool
    running: bool
    watchdog_seconds: int
    fencing_seconds: int


def read(systemd: Systemd | None = None) -> Sbd:
    """As it is on this node now. Raises Retry when systemd does not answer."""
    manager = systemd or _SYSTEMD
    (unit,) = manager.units([UNIT])
    return Sbd(
        enabled=manager.enabled(UNIT),
        running=unit.active_state == "active",
        watchdog_seconds=_seconds(settings(SETTINGS).get("SBD_WATCHDOG_TIMEOUT", "")),
        fencing_seconds=fencing_seconds(),
    )


def settings(path: Path) -> dict[str, str]:
    """The lines NAME=VALUE of the file; none when it is missing."""
    if not path.exists():
        return {}
    words = shlex.split(path.read_text(), comments=True)
    return {
        name: value for name, equals, value in (word.partition("=") for word in words) if equals
    }


def fencing_seconds() -> int:
    """The cluster's stonith-watchdog-timeout in seconds; 0 when unset, or Pacemaker is down."""
    try:
        return _seconds(cib.properties().get(PROPERTY, ""))
    except (CommandFailed, CommandTimeout):
        return 0


def enable(watchdog_seconds: int) -> Command:
    """Give all members these settings; those that run take them up when they start again.

    A planned command, for people to see; where nothing is planned, `Pcsd.enable_sbd` does the same.
    Each node has looked at its watchdog itself; pcs' own look can reset a machine.
    """
    setting = f"SBD_WATCHDOG_TIMEOUT={watchdog_seconds}"
    return command("pcs", "stonith", "sbd", "enable", setting, "--no-watchdog-validation")


def tell(seconds: int) -> None:
    """Have all members wait so long for a node that is fenced. Raises CommandFailed."""
    argv = ["pcs", "property", "set", f"{PROPERTY}={seconds}"]
    guarded_write(lambda: run(argv, timeout=SET_SECONDS), lambda: fencing_seconds() == seconds)


def _seconds(text: str) -> int:
    digits = text.strip().removesuffix("s")
    return int(digits) if digits.isdigit() else 0
