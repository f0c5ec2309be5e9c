"""Removes the snapshots that replication no longer needs, at the source and at the replicas.

Each target has snapshots with its own name. Every snapshot reaches every target with the stream,
so two targets have one in common when the guest fails over to one of them.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence

from agent.core.command_plan import command, run_plan
from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.guest_model.lxc.model import SYNC_SNAPSHOT_PREFIX
from agent.ha.replication.diverged_disks import list_snapshots
from agent.ha.replication.plan import make_ssh_command

# More snapshots per command would exceed the limit on the length of an argument.
DELETE_BATCH_SIZE = 100
# The exit status of zfs for a missing dataset.
STATUS_DATASET_MISSING = 1


def prunable_replica_snapshots(there: Sequence[str], here: Collection[str]) -> tuple[str, ...]:
    """Return a replica's replication snapshots (`there`) that the source (`here`) has deleted."""
    return tuple(
        name for name in there if name.startswith(SYNC_SNAPSHOT_PREFIX) and name not in here
    )


def prunable_source_snapshots(here: Sequence[str], targets: Sequence[str]) -> tuple[str, ...]:
    """Return the source snapshots that no target needs, after all targets were updated.

    Each target needs only its newest snapshot. `here` is sorted newest first.
    """
    needed = {name for target in targets for name in _made_for(target, here)[:1]}
    return tuple(
        name for name in here if name.startswith(SYNC_SNAPSHOT_PREFIX) and name not in needed
    )


def superseded_source_snapshots(here: Sequence[str], reached: Collection[str]) -> tuple[str, ...]:
    """Return the source snapshots that can be deleted while a target is unreachable.

    Of the snapshots taken for a reached target, that target needs the newest, and the unreachable
    target may have only the oldest. `here` is sorted newest first.
    """
    return tuple(name for target in sorted(reached) for name in _made_for(target, here)[1:-1])


def _made_for(target: str, names: Sequence[str]) -> list[str]:
    return [name for name in names if name.startswith(f"{SYNC_SNAPSHOT_PREFIX}{target}_")]


def list_replica_snapshots(node: str, dataset: str) -> dict[str, str]:
    """Return the GUIDs of a replica's snapshots by name. Raises CommandFailed."""
    asked = make_ssh_command(node, f"zfs get -Hpd 1 -t snapshot guid,creation '{dataset}'")
    try:
        listing = run(asked.argv).stdout
    except CommandFailed as error:
        if error.status != STATUS_DATASET_MISSING:
            raise
        return {}
    return dict(re.findall(rf"^{re.escape(dataset)}@(.+)\tguid\t([0-9]+)", listing, re.MULTILINE))


def delete_conflicting_snapshots(node: str, dataset: str) -> None:
    """Remove a replica's snapshots whose names the source has used again: ZFS would reject the
    stream. Raises SlipwayError.
    """
    here, there = dict(list_snapshots(dataset)), list_replica_snapshots(node, dataset)
    # Without a common snapshot it is another guest's disk.
    if not here.items() & there.items():
        return
    reused = [guid for name, guid in there.items() if here.get(name, guid) != guid]
    _remove_by_guid(node, dataset, reused)


def delete_partial_transfer(dataset: str) -> None:
    """Delete what an interrupted transfer has left while this disk was a replica.

    It blocks the deletion of its base snapshot, and would be resumed when the guest has left again.
    """
    # Without a snapshot, the partial transfer would be the dataset itself.
    if list_snapshots(dataset):
        run(["zfs", "receive", "-A", dataset], check=False)


def prune(dataset: str, targets: Sequence[str], reached: Collection[str]) -> None:
    """Delete unneeded snapshots here and on the targets that were reached. Raises CommandFailed."""
    here = dict(list_snapshots(dataset))
    complete = set(targets) == set(reached)
    gone = (
        prunable_source_snapshots(list(here), targets)
        if complete
        else superseded_source_snapshots(list(here), reached)
    )
    # With -d, the origin of a diverged disk is deleted only together with that disk.
    run_plan((command("zfs", "destroy", "-d", f"{dataset}@{name}") for name in gone), undo=False)
    kept = here.keys() - gone
    for node in reached:
        _prune_replica(node, dataset, kept)


def _prune_replica(node: str, dataset: str, here: Collection[str]) -> None:
    there = list_replica_snapshots(node, dataset)
    gone = prunable_replica_snapshots(list(there), here)
    for first in range(0, len(gone), DELETE_BATCH_SIZE):
        each = [
            f"zfs destroy -d '{dataset}'@{name}" for name in gone[first : first + DELETE_BATCH_SIZE]
        ]
        run(make_ssh_command(node, "; ".join(each)).argv)
    others = (
        name for name in there if name not in here and not name.startswith(SYNC_SNAPSHOT_PREFIX)
    )
    _remove_by_guid(node, dataset, [there[name] for name in others])


def _remove_by_guid(node: str, dataset: str, guids: Sequence[str]) -> None:
    for first in range(0, len(guids), DELETE_BATCH_SIZE):
        asked = f"prune '{dataset}' {','.join(guids[first : first + DELETE_BATCH_SIZE])}"
        run(make_ssh_command(node, asked).argv)
