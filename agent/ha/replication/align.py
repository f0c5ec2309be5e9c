"""Rolls all disks of a VM back to the same point in time before it starts from a replica.

Disks are sent one after the other, so a node that fails in between leaves some of them newer.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence
from dataclasses import replace

from agent.core.command_plan import Command, command, destructive_command, run_plan
from agent.core.preconditions import require_output
from agent.guest_model.lxc.model import SYNC_SNAPSHOT_PREFIX
from agent.ha.replication.diverged_disks import DatasetState, read_dataset
from agent.ha.replication.plan import ATOMIC_SNAPSHOT_SUFFIX

log = logging.getLogger(__name__)


def find_common_snapshot(disks: Mapping[str, DatasetState]) -> str | None:
    """Return the newest replication snapshot that all disks have. Pure.

    Return None if a rollback would lose data: the guest has written to a disk, or syncoid has
    taken its own snapshots since, at a different time for each disk.
    """
    if not disks or any(disk.written for disk in disks.values()):
        return None
    histories = [[name for name, _ in disk.snapshots] for disk in disks.values()]
    recent = [_since_last_old_snapshot(history) for history in histories]
    common = set.intersection(*map(set, recent))
    return next((name for name in recent[0] if name in common), None)


def _since_last_old_snapshot(newest_first: Sequence[str]) -> list[str]:
    found = []
    for name in newest_first:
        if name.startswith(SYNC_SNAPSHOT_PREFIX):
            if not name.endswith(ATOMIC_SNAPSHOT_SUFFIX):
                break
            found.append(name)
    return found


def plan_rollback(disks: Mapping[str, DatasetState], instant: str) -> tuple[Command, ...]:
    """Roll back the disks that have newer snapshots than the instant. Pure."""
    ahead = [dataset for dataset, disk in disks.items() if disk.snapshots[0][0] != instant]
    return tuple(each for dataset in ahead for each in _roll_back(dataset, instant))


def _roll_back(dataset: str, instant: str) -> tuple[Command, ...]:
    question = ("zfs", "get", "-H", "-p", "-o", "value", "type,written", dataset)
    unused = require_output(
        *question, contains="volume 0", otherwise="the replica has been written to"
    )
    return (
        # An interrupted transfer is a hidden clone of the newest snapshot, and blocks its removal.
        replace(command("zfs", "receive", "-A", dataset), may_fail=True),
        destructive_command(
            "zfs", "rollback", "-r", f"{dataset}@{instant}", preconditions=[unused]
        ),
    )


def roll_back_to_common_snapshot(datasets: Sequence[str]) -> None:
    """Bring the replicas of one VM to the same instant. Safe to repeat. Raises SlipwayError."""
    if len(datasets) < 2:
        return
    disks = {dataset: disk for dataset in datasets if (disk := read_dataset(dataset))}
    instant = find_common_snapshot(disks) if len(disks) == len(datasets) else None
    if instant is None:
        log.warning("the disks %s may be from different instants", ", ".join(datasets))
    else:
        run_plan(plan_rollback(disks, instant), undo=False)
