"""Replication is set up, run and shown: looks, plans, and runs the plan."""

from __future__ import annotations

import logging
import time
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace
from datetime import UTC, datetime

from pydantic import BaseModel, ConfigDict

from agent.cluster.names import own_name
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.trust.records import Texts
from agent.core.command import run
from agent.core.commands import Command, explain
from agent.core.errors import CommandFailed, SlipwayError
from agent.guests.containers import look as containers
from agent.guests.containers.model import folder_of
from agent.guests.containers.plan import RECORD
from agent.guests.definitions import look as definitions
from agent.guests.definitions.away import away
from agent.guests.definitions.lock import alone
from agent.guests.definitions.model import claims, copy_of, guest, title
from agent.guests.definitions.replicas import (
    DISKS,
    JOB,
    Job,
    Outcome,
    ahead,
    ahead_name,
    jobs,
    outcome_name,
    outcomes,
    sent_disks,
)
from agent.guests.ha import look as ha
from agent.guests.ha.plan import places
from agent.guests.replication import aside, plan, snapshots
from agent.guests.replication.plan import Disks, ReplicationMembers
from agent.guests.replication.refresh import refresh
from agent.node import config
from agent.node.guest_lock import lock_guest
from agent.node.storage import Zfs
from agent.storages.disks import disks_of

# An attribute in the CIB, and a line for a person.
ERROR_CHARACTERS = 300
log = logging.getLogger(__name__)


class Row(BaseModel):
    """One replica. every, age: seconds; last: of the last success, ISO 8601 in UTC."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    guest: str
    source: str
    target: str
    every: int
    last: str | None
    age: int | None
    bytes: int | None
    error: str


class Newer(BaseModel):
    """A guest has started from a replica, and a member has what it wrote after that.

    node: that member; started: ISO 8601 in UTC; lost: seconds from the replica to that start, None
    when nobody knows; kept: what the newer disks are called, none before replication reaches them.
    """

    model_config = ConfigDict(frozen=True, extra="forbid")

    guest: str
    node: str
    started: str
    lost: int | None
    kept: tuple[str, ...]


class Listed(BaseModel):
    """What `slipway replicate list` shows."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    jobs: tuple[Row, ...]
    newer: tuple[Newer, ...] = ()


def cluster(own: str) -> ReplicationMembers:
    """What decides about jobs. Raises SlipwayError without quorum."""
    seen = ha.ha_situation(own)
    return ReplicationMembers(
        own=own,
        members=seen.members,
        jobs=jobs(Cib().texts()),
        needed={
            key: frozenset(places(seen.groups.get(one.group or ""), seen))
            for key, one in seen.resources.items()
            if one.local
        },
    )


def disks(name: str) -> Disks:
    """The disks of a guest. Raises SlipwayError when the cluster knows none of this name."""
    key, claim = ha.known(name)
    kind, plain = guest(key)
    if claim.node != own_name():
        return Disks(key, claim)
    if kind == "vm":
        text = definitions.definitions().get(key) or copy_of(key).read_text()
        return plan.disks(key, claim, disks_of(text, ha.storages()))
    # Under HA its record stays where it was made; on another node its disk is the replica.
    made_here = (folder_of(plain) / RECORD).exists()
    if not made_here and (replica := sent_disks(Cib().texts(), key)):
        return Disks(key, claim, replica)
    storage = containers.see(plain).record.storage if made_here else config.load().storage
    if isinstance(storage, Zfs):
        return Disks(key, claim, (f"{storage.dataset}/container-{plain}",))
    return Disks(key, claim, others=(f"the container's files ({storage.kind})",))


def add(name: str, nodes: Sequence[str], every: int, *, show: bool, shared: Texts = Cib()) -> None:
    """Begin or change a job. Raises SlipwayError."""
    own = own_name()
    here, what = cluster(own), disks(name)
    made = plan.job(what, nodes, every, here)
    if show:
        units = plan.units({what.key: made}, {what.key: what.claim}, own)
        print(explain((*plan.bring_units({}, units), *_copies(what, made, own))))
        return
    shared.replace(JOB + what.key, str(made))
    _forget(what.key, here.jobs.get(what.key), made, shared)
    refresh()


def remove(name: str, *, show: bool, shared: Texts = Cib()) -> None:
    """End a job. Replicas stay where they are. Raises SlipwayError."""
    own = own_name()
    key, claim = ha.known(name)
    here = cluster(own)
    job = plan.check_removal(key, here)
    if show:
        print(explain(plan.bring_units(plan.units({key: job}, {key: claim}, own), {})))
        return
    shared.delete(JOB + key)
    shared.delete(DISKS + key)
    _forget(key, job, None, shared)
    refresh()


def _forget(key: str, before: Job | None, after: Job | None, shared: Texts) -> None:
    """Delete what is known of replicas that are not kept up any more."""
    kept = after.nodes if after else ()
    for node in before.nodes if before else ():
        if node not in kept:
            shared.delete(outcome_name(key, node))
            shared.delete(ahead_name(key, node))


def run_job(name: str, *, show: bool) -> None:
    """Replicate now, to every target. Raises SlipwayError that names those that failed."""
    with lock_guest(name, "replication", skip=show):
        _run_job(name, show=show)


def _run_job(name: str, *, show: bool) -> None:
    own = own_name()
    key, _ = ha.known(name)
    with nullcontext() if show else alone(key):
        here, what = cluster(own), disks(name)
        job = plan.check_run(what, here, ha.placement(what.key))
        if show:
            print(explain(_copies(what, job, own)))
            return
        failed = _run(what, job, own, Cib())
    if failed:
        raise SlipwayError("\n".join(failed))


def _copies(what: Disks, job: Job, own: str) -> list[Command]:
    return [each for node in job.targets(own) for each in plan.copy(what, node)]


def _run(what: Disks, job: Job, own: str, shared: Texts) -> list[str]:
    """Replicate to every target that is not in maintenance; a line for each that failed."""
    told = f"{own}:{','.join(what.datasets)}"
    if shared.texts().get(DISKS + what.key) != told:
        shared.replace(DISKS + what.key, told)
    # It runs here, from this disk.
    shared.delete(ahead_name(what.key, own))
    targets = job.targets(own)
    awake = set(targets) - away(shared.texts())
    failed = {node: line for node in sorted(awake) if (line := _replicate(what, node, own, shared))}
    try:
        for dataset in what.datasets:
            snapshots.prune(dataset, targets, awake - failed.keys())
    except CommandFailed as error:
        log.warning("snapshots of %s stay until the next run: %s", title(what.key), error)
    return list(failed.values())


def finish(key: str, shared: Texts = Cib()) -> None:
    """Replicate a guest that has just been stopped, before it starts elsewhere.

    Pacemaker waits for it, and knows of no place where the guest runs. Raises SlipwayError.
    """
    if key not in jobs(shared.texts()):
        return
    own = own_name()
    with alone(key):
        what = disks(guest(key)[1])
        failed = _run(what, plan.check_run(what, cluster(own)), own, shared)
    if failed:
        raise SlipwayError("\n".join(failed))


def _keep_newer(what: Disks, node: str, shared: Texts) -> None:
    """Have a member keep what the guest wrote there after the replica that it started from."""
    left = ahead(shared.texts()).get((what.key, node))
    if left is None or left.kept:
        return
    asked = [
        plan.keep_newer(
            node, dataset, left.suffix, [guid for _, guid in aside.snapshots_of(dataset)]
        )
        for dataset in what.datasets
    ]
    kept = tuple(name for each in asked if (name := run(each.argv).stdout.strip()))
    if kept:
        shared.replace(ahead_name(what.key, node), str(replace(left, kept=kept)))
    else:
        shared.delete(ahead_name(what.key, node))


def _replicate(what: Disks, node: str, own: str, shared: Texts) -> str:
    """Replicate to one target and keep how it went; gives a line when it failed."""
    last = outcomes(shared.texts()).get((what.key, node), Outcome(own))
    begin, sent = int(time.time()), 0
    try:
        # A disk that is not replicated any more makes the others useless.
        plan.check_disks(what)
        _keep_newer(what, node, shared)
        for dataset, each in zip(what.datasets, plan.copy(what, node), strict=True):
            snapshots.wait_for_a_name(dataset)
            done = run(each.argv)
            sent += plan.sent(done.stdout + done.stderr)
    except SlipwayError as error:
        text = plan.reason(error.output if isinstance(error, CommandFailed) else error.message)[
            :ERROR_CHARACTERS
        ]
        shared.replace(outcome_name(what.key, node), str(replace(last, source=own, error=text)))
        return f"{guest(what.key)[1]}: not replicated to {node}: {text}"
    # What was written since the run began may be in no replica.
    shared.replace(outcome_name(what.key, node), str(Outcome(own, begin, sent)))
    return ""


def listed(shared: Texts = Cib()) -> Listed:
    """Every replica of the cluster."""
    texts = shared.texts()
    owners, known = claims(texts), outcomes(texts)
    return Listed(
        jobs=tuple(
            _row(key, job, owners[key].node, target, known.get((key, target)))
            for key, job in sorted(jobs(texts).items())
            if key in owners
            for target in job.targets(owners[key].node)
        ),
        newer=tuple(
            Newer(
                guest=guest(key)[1],
                node=node,
                started=datetime.fromtimestamp(left.time, UTC).isoformat(),
                lost=max(left.time - left.replica, 0) if left.replica else None,
                kept=left.kept,
            )
            for (key, node), left in sorted(ahead(texts).items())
        ),
    )


def _row(key: str, job: Job, source: str, target: str, outcome: Outcome | None) -> Row:
    done = outcome if outcome and outcome.time else None
    return Row(
        guest=guest(key)[1],
        source=source,
        target=target,
        every=job.every,
        last=datetime.fromtimestamp(done.time, UTC).isoformat() if done else None,
        age=max(int(time.time()) - done.time, 0) if done else None,
        bytes=done.bytes if done else None,
        error=outcome.error if outcome else "",
    )
