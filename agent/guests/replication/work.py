"""Adds, removes, runs and lists replication jobs."""

from __future__ import annotations

import logging
import time
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from pydantic import BaseModel, ConfigDict

from agent.cluster.names import own_name
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.trust.records import Texts
from agent.core.command import run
from agent.core.commands import Command, explain
from agent.core.errors import CommandFailed, SlipwayError
from agent.core.lock import locked
from agent.guest_model.container import ContainerConfig
from agent.guest_model.vm import Vm
from agent.guests.containers import look as containers
from agent.guests.containers.model import folder_of
from agent.guests.containers.plan import RECORD
from agent.guests.definitions import look as definitions
from agent.guests.definitions.away import away
from agent.guests.definitions.model import Claim, claims, copy_of, guest, title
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
from agent.guests.replication.transfer import transfer
from agent.node import config
from agent.node.guest_lock import lock_guest
from agent.node.storage import Zfs
from agent.storages.disks import disks_of

# An error must fit into a CIB attribute and a line of output.
ERROR_CHARACTERS = 300
# One transfer of a guest at a time. `finish` takes only this lock: Pacemaker calls it, possibly
# for an operation that holds the guest's lock and waits for Pacemaker.
TRANSFER_LOCKS = Path("/run/slipway/replication")
UNFINISHED = "the final replication after the guest's stop has not finished"
log = logging.getLogger(__name__)


class Row(BaseModel):
    """The status of one replica.

    `every` and `age` are in seconds. `last` is the time of the last success, ISO 8601 in UTC.
    """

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
    """A guest has started from a replica, and a member still has its newer data.

    Attributes:
        node: The member with the newer data.
        started: When the guest started, ISO 8601 in UTC.
        lost: The seconds between the replica and that start; null if unknown.
        kept: The new names of the diverged disks; empty until replication reaches the member.
    """

    model_config = ConfigDict(frozen=True, extra="forbid")

    guest: str
    node: str
    started: str
    lost: int | None
    kept: tuple[str, ...]


class Listed(BaseModel):
    """The output of `slipway replicate list`."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    jobs: tuple[Row, ...]
    newer: tuple[Newer, ...] = ()


def cluster(own: str) -> ReplicationMembers:
    """Read the cluster state that jobs depend on. Raises SlipwayError without quorum."""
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
    """Read a guest's disks. Raises SlipwayError if the cluster has no guest of this name."""
    key, claim = ha.known(name)
    kind = guest(key)[0]
    if claim.node != own_name():
        return Disks(key, claim)
    text, storages = definitions.definitions().get(key), ha.storages()
    if kind == "vm":
        vm = Vm(text or copy_of(key).read_text())
        what = plan.disks(key, claim, disks_of(vm.xml, storages))
        return plan.judge_parts(what, vm.parts, storages)
    text = text or (copy_of(key).read_text() if copy_of(key).exists() else "")
    return plan.judge_parts(_container_disks(key, claim), ContainerConfig(text).parts, storages)


def _container_disks(key: str, claim: Claim) -> Disks:
    plain = guest(key)[1]
    # An HA-managed container's metadata stays on its first node. Elsewhere its disk is the replica.
    made_here = (folder_of(plain) / RECORD).exists()
    if not made_here and (replica := sent_disks(Cib().texts(), key)):
        return Disks(key, claim, replica)
    storage = containers.see(plain).record.storage if made_here else config.load().storage
    if isinstance(storage, Zfs):
        return Disks(key, claim, (f"{storage.dataset}/container-{plain}",))
    return Disks(key, claim, others=(f"the container's files ({storage.kind})",))


def add(name: str, nodes: Sequence[str], every: int, *, show: bool, shared: Texts = Cib()) -> None:
    """Add or change a job. Raises SlipwayError."""
    own = own_name()
    here, what = cluster(own), disks(name)
    made = plan.job(what, nodes, every, here)
    _warn_of_omissions(what)
    if show:
        units = plan.units({what.key: made}, {what.key: what.claim}, own)
        print(explain((*plan.bring_units({}, units), *_copies(what, made, own))))
        return
    shared.replace(JOB + what.key, str(made))
    _delete_records(what.key, here.jobs.get(what.key), made, shared)
    refresh()


def remove(name: str, *, show: bool, shared: Texts = Cib()) -> None:
    """Remove a job. Its replicas are not deleted. Raises SlipwayError."""
    own = own_name()
    key, claim = ha.known(name)
    here = cluster(own)
    job = plan.check_removal(key, here)
    if show:
        print(explain(plan.bring_units(plan.units({key: job}, {key: claim}, own), {})))
        return
    shared.delete(JOB + key)
    shared.delete(DISKS + key)
    _delete_records(key, job, None, shared)
    refresh()


def _warn_of_omissions(what: Disks) -> None:
    if parts := (*what.refused, *what.omitted):
        log.warning("the replicas of %s do not include: %s", title(what.key), "; ".join(parts))


def _delete_records(key: str, before: Job | None, after: Job | None, shared: Texts) -> None:
    """Delete the records of replicas that are no longer updated."""
    kept = after.nodes if after else ()
    for node in before.nodes if before else ():
        if node not in kept:
            shared.delete(outcome_name(key, node))
            shared.delete(ahead_name(key, node))


def run_job(name: str, *, show: bool) -> None:
    """Replicate to every target now. Raises SlipwayError, naming the targets that failed."""
    with lock_guest(name, "replication", skip=show):
        _run_job(name, show=show)


def _run_job(name: str, *, show: bool) -> None:
    own = own_name()
    key, _ = ha.known(name)
    with nullcontext() if show else locked(TRANSFER_LOCKS / key):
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
    """Replicate to every target that is not in maintenance; return a message per failure."""
    _warn_of_omissions(what)
    _announce_disks(what, own, shared)
    # The guest runs from this node's disk, so that disk has not diverged.
    shared.delete(ahead_name(what.key, own))
    targets = job.targets(own)
    available = set(targets) - away(shared.texts())
    failed = {
        node: line for node in sorted(available) if (line := _replicate(what, node, own, shared))
    }
    try:
        for dataset in what.datasets:
            snapshots.prune(dataset, targets, available - failed.keys())
    except CommandFailed as error:
        log.warning("snapshots of %s stay until the next run: %s", title(what.key), error)
    return list(failed.values())


def _announce_disks(what: Disks, own: str, shared: Texts) -> None:
    """Record the disks that this member sends. After a disk was added, no replica is complete."""
    texts, record = shared.texts(), f"{own}:{','.join(what.datasets)}"
    if texts.get(DISKS + what.key) == record:
        return
    if not set(what.datasets) <= set(sent_disks(texts, what.key)):
        for key, node in outcomes(texts):
            if key == what.key:
                shared.delete(outcome_name(key, node))
    shared.replace(DISKS + what.key, record)


def finish(key: str, shared: Texts = Cib()) -> None:
    """Replicate a guest that has just stopped, before it starts on another node.

    Pacemaker waits for this, and meanwhile shows the guest on no node. Raises SlipwayError.
    """
    if key not in jobs(shared.texts()):
        return
    own = own_name()
    _mark_unfinished(key, own, shared)
    with locked(TRANSFER_LOCKS / key):
        # A run that began before the stop may have reported its success meanwhile.
        _mark_unfinished(key, own, shared)
        what = disks(guest(key)[1])
        failed = _run(what, plan.check_run(what, cluster(own)), own, shared)
    if failed:
        raise SlipwayError("\n".join(failed))


def _mark_unfinished(key: str, own: str, shared: Texts) -> None:
    """Record a failure in advance: the resource agent kills a run that takes too long."""
    texts = shared.texts()
    job, claim = jobs(texts).get(key), claims(texts).get(key)
    if job is None or claim is None or claim.node != own:
        return
    for node in set(job.targets(own)) - away(texts):
        last = outcomes(texts).get((key, node), Outcome(own))
        if last.error != UNFINISHED:
            failed = replace(last, source=own, error=UNFINISHED)
            shared.replace(outcome_name(key, node), str(failed))


def _keep_newer(what: Disks, node: str, shared: Texts) -> None:
    """Have a member preserve the data that the guest wrote there after its last replication."""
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
    """Replicate to one target and record the result. Return a message if it failed."""
    last = outcomes(shared.texts()).get((what.key, node), Outcome(own))
    begin = int(time.time())
    try:
        # If one disk can no longer be replicated, the replicas of the others are useless.
        plan.check_disks(what)
        _keep_newer(what, node, shared)
        sent = transfer(what, node)
    except SlipwayError as error:
        text = plan.reason(error.output if isinstance(error, CommandFailed) else error.message)[
            :ERROR_CHARACTERS
        ]
        shared.replace(outcome_name(what.key, node), str(replace(last, source=own, error=text)))
        return f"{guest(what.key)[1]}: not replicated to {node}: {text}"
    # The start time is recorded, because later writes may be missing from the replica.
    shared.replace(outcome_name(what.key, node), str(Outcome(own, begin, sent)))
    return ""


def listed(shared: Texts = Cib()) -> Listed:
    """Return the status of every replica in the cluster."""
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
