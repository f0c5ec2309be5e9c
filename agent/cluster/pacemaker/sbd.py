"""Read and change the settings of sbd, which fences a node through its watchdog."""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from pathlib import Path

from agent.cluster.pacemaker.guard import run_with_quorum_check
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, command
from agent.core.errors import CommandFailed, CommandTimeout
from agent.core.process import run
from agent.node.systemd import Systemd

UNIT = "sbd.service"
SETTINGS = Path("/etc/default/sbd")
PROPERTY = "stonith-watchdog-timeout"
SET_SECONDS = 600
# Shared, because D-Bus introspection takes longer than the query itself.
_SYSTEMD = Systemd()


@dataclass(frozen=True)
class SbdState:
    """The state of sbd on this node. A timeout is 0 if it is not set.

    Attributes:
        enabled: sbd starts with the cluster.
        watchdog_seconds: The timeout after which the watchdog resets this node.
        fencing_seconds: How long the other members wait for that reset.
    """

    enabled: bool
    running: bool
    watchdog_seconds: int
    fencing_seconds: int


def read_sbd_state(cluster: ClusterSnapshot, systemd: Systemd | None = None) -> SbdState:
    """Read sbd's current state. Raises TransientError if systemd does not respond."""
    manager = systemd or _SYSTEMD
    (unit,) = manager.units([UNIT])
    return SbdState(
        enabled=manager.enabled(UNIT),
        running=unit.active_state == "active",
        watchdog_seconds=_seconds(read_settings(SETTINGS).get("SBD_WATCHDOG_TIMEOUT", "")),
        fencing_seconds=read_fencing_timeout(cluster),
    )


def read_settings(path: Path) -> dict[str, str]:
    """Parse the NAME=VALUE lines of a file, which may be missing."""
    if not path.exists():
        return {}
    words = shlex.split(path.read_text(), comments=True)
    return {
        name: value for name, equals, value in (word.partition("=") for word in words) if equals
    }


def read_fencing_timeout(cluster: ClusterSnapshot) -> int:
    """The cluster's stonith-watchdog-timeout in seconds; 0 when unset, or Pacemaker is down."""
    try:
        return _seconds(cluster.properties.get(PROPERTY, ""))
    except (CommandFailed, CommandTimeout):
        return 0


def plan_enable_sbd(watchdog_seconds: int) -> Command:
    """Plan to set the watchdog timeout on all members; it applies at their next start.

    `Pcsd.enable_sbd` does the same without a plan. Each node has checked its own watchdog, because
    pcs's validation can reset a server.
    """
    setting = f"SBD_WATCHDOG_TIMEOUT={watchdog_seconds}"
    return command("pcs", "stonith", "sbd", "enable", setting, "--no-watchdog-validation")


def set_fencing_timeout(seconds: int) -> None:
    """Set how long the members wait for a fenced node to reset. Raises CommandFailed."""
    argv = ["pcs", "property", "set", f"{PROPERTY}={seconds}"]
    run_with_quorum_check(
        lambda: run(argv, timeout=SET_SECONDS),
        lambda: read_fencing_timeout(ClusterSnapshot()) == seconds,
    )


def _seconds(text: str) -> int:
    digits = text.strip().removesuffix("s")
    return int(digits) if digits.isdigit() else 0
