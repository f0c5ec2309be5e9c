"""Records when a container's snapshots were taken, and their descriptions.

The storage decides which snapshots exist. The record, which is in the container's configuration,
only describes them, so a snapshot is usable without it.
"""

from __future__ import annotations

import time
from contextlib import nullcontext

from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.core.model import LenientModel
from agent.core.progress import warn
from agent.guest_model.lxc.query import read_configuration
from agent.guest_model.metadata import read_record, with_record
from agent.guests.container.definition import Container, lock_container, plan_announce, plan_store
from agent.guests.container.model import CreateSnapshotRequest, SnapshotDetails
from agent.guests.vm.snapshots.model import MAX_SNAPSHOTS
from agent.ownership.owner import check_owned_locally

RECORD = "snapshots"


class _Record(LenientModel):
    snapshots: tuple[SnapshotDetails, ...] = ()


def describe_snapshots(container: Container) -> tuple[SnapshotDetails, ...]:
    """Return a container's snapshots, oldest first. Raises SlipwayError."""
    record = read_record(container.config, RECORD, _Record) or _Record()
    known = {each.name: each for each in record.snapshots}
    return tuple(known.get(name) or SnapshotDetails(name=name) for name in container.seen.snapshots)


def record_snapshot(request: CreateSnapshotRequest, before: Container) -> None:
    """Record a snapshot that was just taken, and forget deleted ones. A failure is a warning.

    The caller has held the container's lock since it read `before`.
    """
    new = SnapshotDetails(
        name=request.snapshot, created=int(time.time()), description=request.description
    )
    name, cluster = before.name, before.cluster
    try:
        # Neither Pacemaker nor a user's editor takes the lock.
        is_same = not before.resource and read_configuration(name) == before.seen.configuration
        current = nullcontext(before) if is_same else lock_container(name, "snapshot", cluster)
        with current as container:
            check_owned_locally("container", name, cluster)
            older = (x for x in describe_snapshots(container) if x.created and x.name != new.name)
            record = _Record(snapshots=(*older, new)[-MAX_SNAPSHOTS:])
            config = with_record(container.config, RECORD, record)
            run_plan((*plan_store(container, config), plan_announce(container)))
    except (SlipwayError, OSError) as error:
        warn(f"the snapshot exists, but its time and description may not be recorded: {error}")
