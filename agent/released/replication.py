"""Functions of replication that 0.2.0 published."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime

from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.backend import RecordStore
from agent.core.cli_progress import printing_messages
from agent.core.wait import wait_until
from agent.ha.replication import jobs
from agent.ha.replication.diverged_disks import list_snapshots


def wait_for_a_name(dataset: str) -> None:
    """Wait for a second that syncoid has not named a snapshot after. Raises CommandFailed."""
    names = [name for name, _ in list_snapshots(dataset)]

    def free() -> bool:
        now = datetime.now().strftime("_%Y-%m-%d:%H:%M:%S")
        return not any(now in name for name in names)

    wait_until(free, 2, "a name for the next snapshot")


def add_job(
    name: str, nodes: Sequence[str], every: int, *, show: bool, shared: RecordStore = Cib()
) -> None:
    """Add or change a job, or with `show` only print the commands. Raises SlipwayError."""
    with printing_messages():
        for line in jobs.save_job(name, nodes, every, dry_run=show, shared=shared).commands:
            print(line)


def remove_job(name: str, *, show: bool, shared: RecordStore = Cib()) -> None:
    """Remove a job, or with `show` only print the commands. Raises SlipwayError."""
    with printing_messages():
        for line in jobs.delete_job(name, dry_run=show, shared=shared).commands:
            print(line)


def run_job(name: str, *, show: bool) -> None:
    """Replicate to every target, or with `show` only print the commands. Raises SlipwayError."""
    with printing_messages():
        for line in jobs.replicate_guest(name, dry_run=show).commands:
            print(line)
