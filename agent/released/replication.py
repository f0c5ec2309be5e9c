"""Functions of replication that 0.2.0 published."""

from __future__ import annotations

from datetime import datetime

from agent.core.wait import wait_until
from agent.guests.replication.diverged_disks import list_snapshots


def wait_for_a_name(dataset: str) -> None:
    """Wait for a second that syncoid has not named a snapshot after. Raises CommandFailed."""
    names = [name for name, _ in list_snapshots(dataset)]

    def free() -> bool:
        now = datetime.now().strftime("_%Y-%m-%d:%H:%M:%S")
        return not any(now in name for name in names)

    wait_until(free, 2, "a name for the next snapshot")
