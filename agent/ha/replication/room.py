"""Measures the room that the next replication of a guest needs on a member."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from functools import partial

from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.guest_model.lxc.model import SYNC_SNAPSHOT_PREFIX
from agent.ha.replication.plan import make_ssh_command
from agent.ha.replication.snapshots import list_replica_snapshots
from agent.ha.transfers.room import Need, find_dataset_storage


def list_replica_needs(datasets: Iterable[str], node: str) -> list[Need]:
    """Return what the member's replicas of these datasets lack."""
    return [
        Need(find_dataset_storage(x), partial(measure_unsent, x, node), is_compressed=True)
        for x in datasets
    ]


def measure_unsent(dataset: str, node: str) -> int:
    """Return the bytes that the next transfer adds to a replica. Raises SlipwayError."""
    listing = ("zfs", "list", "-Hp", "-d", "1", "-t", "snapshot", "-S", "createtxg")
    output = run([*listing, "-o", "name,guid,written", dataset]).stdout
    rows = [line.split("\t") for line in output.splitlines()]
    newest = int(run(["zfs", "get", "-H", "-p", "-o", "value", "written", dataset]).stdout)
    try:
        there = set(list_replica_snapshots(node, dataset).values())
    except CommandFailed:
        # The member accepts no connection before the job exists. An earlier job has left its marks.
        marks = (x for x in rows if f"@{SYNC_SNAPSHOT_PREFIX}" in x[0] and f"_{node}_" in x[0])
        return newest + _sum_newer(rows, {guid for _, guid, _ in marks})
    # An interrupted transfer is resumed. What has arrived is in a hidden child of the replica.
    field = "usedbychildren" if there else "used"
    asked = make_ssh_command(node, f"zfs get -H -p {field} '{dataset}'")
    arrived = run(asked.argv, check=False).stdout.split("\t")[2:3]
    return max(newest + _sum_newer(rows, there) - sum(map(int, arrived)), 0)


def _sum_newer(rows: Sequence[Sequence[str]], there: Collection[str]) -> int:
    """Add up the snapshots after the newest common one. `rows` begins with the newest."""
    total = 0
    for _, guid, written in rows:
        if guid in there:
            break
        total += int(written)
    return total
