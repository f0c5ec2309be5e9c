"""Debian's packages of the cluster's stack: an update stops them, and so all guests under HA.

So apt holds them on a member, but for the time in which it is empty.
"""

from __future__ import annotations

from pathlib import Path

from agent.core.command import run
from agent.core.files import write_atomically

PACKAGES = ("corosync", "corosync-qdevice", "pacemaker", "pcs", "sbd")
HELD = Path("/var/lib/slipway/held")
STATUS = Path("/var/lib/dpkg/status")
SECONDS = 120


def are_held() -> bool:
    """Whether apt was told to hold them. It is asked at every change of the CIB."""
    # dpkg forgets it of a package that somebody installs by its name.
    return HELD.exists() and HELD.stat().st_mtime_ns >= STATUS.stat().st_mtime_ns


def hold() -> None:
    """Keep updates away. Raises CommandFailed."""
    if not are_held():
        run(["apt-mark", "hold", *PACKAGES], timeout=SECONDS)
        write_atomically(HELD, "")


def release() -> None:
    """Let the next update have them. Raises CommandFailed."""
    HELD.unlink(missing_ok=True)
    run(["apt-mark", "unhold", *PACKAGES], timeout=SECONDS)
