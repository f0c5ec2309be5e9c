"""Hold the cluster stack's Debian packages in apt, except while the node is drained.

Updating them restarts the daemons, which stops all HA-managed guests.
"""

from __future__ import annotations

from pathlib import Path

from agent.core.files import write_atomically
from agent.core.process import run

PACKAGES = ("corosync", "corosync-qdevice", "pacemaker", "pcs", "sbd")
HELD = Path("/var/lib/slipway/held")
STATUS = Path("/var/lib/dpkg/status")
SECONDS = 120


def are_held() -> bool:
    """Return whether the holds are in place. This is cheap, as every CIB change calls it."""
    # dpkg drops the hold of a package that is installed by name.
    return HELD.exists() and HELD.stat().st_mtime_ns >= STATUS.stat().st_mtime_ns


def hold_packages() -> None:
    """Hold the packages. Raises CommandFailed."""
    if not are_held():
        run(["apt-mark", "hold", *PACKAGES], timeout=SECONDS)
        write_atomically(HELD, "")


def release_packages() -> None:
    """Release the holds. Raises CommandFailed."""
    HELD.unlink(missing_ok=True)
    run(["apt-mark", "unhold", *PACKAGES], timeout=SECONDS)
