"""Sends a point-in-time snapshot of a guest's disks to one member, and verifies its arrival."""

from __future__ import annotations

import secrets
import time

from agent.core.command import run
from agent.core.commands import perform
from agent.core.errors import SlipwayError
from agent.guests.definitions.model import guest
from agent.guests.replication import plan, snapshots
from agent.guests.replication.aside import snapshots_of


def transfer(what: plan.Disks, node: str) -> int:
    """Update the member's replica, and return the number of bytes sent. Raises SlipwayError."""
    # This comes first, so that an unreachable member costs no snapshot.
    for dataset in what.datasets:
        snapshots.remove_conflicts(node, dataset)
    unique = f"{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}-{secrets.token_hex(3)}"
    name = plan.name_snapshot(what, node, unique)
    pause = len(plan.group_by_pool(what)) > 1 and _is_running(guest(what.key)[1])
    perform(plan.take_snapshots(what, name, pause=pause))
    sent = 0
    for dataset, each in zip(what.datasets, plan.send(what, node), strict=True):
        done = run(each.argv)
        sent += plan.sent(done.stdout + done.stderr)
        _verify(node, dataset, name, done.stdout)
    return sent


def _is_running(name: str) -> bool:
    return run(["virsh", "domstate", "--domain", name], check=False).stdout.strip() == "running"


def _verify(node: str, dataset: str, name: str, output: str) -> None:
    """syncoid also succeeds when it has sent nothing: for syncoid:sync=false, and when an older
    snapshot has a creation time in the future.
    """
    if (name, snapshots.list_replica(node, dataset).get(name)) not in snapshots_of(dataset):
        reason = output.strip().rpartition("\n")[2]
        raise SlipwayError(f"syncoid did not send the new snapshot of {dataset}: {reason}")
