"""Adds, removes, runs and lists replication jobs."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from pydantic import BaseModel, ConfigDict

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.core.command_plan import Command
from agent.core.errors import CommandFailed, SlipwayError
from agent.core.lock import file_lock
from agent.core.operation import Plan, apply_plan
from agent.core.process import run
from agent.core.progress import report_note
from agent.guest_model.container import ContainerConfig
from agent.guest_model.disk_locations import list_vm_disks
from agent.guest_model.lxc import query as containers
from agent.guest_model.lxc.model import METADATA_FILE, container_dir
from agent.guest_model.lxc.record import parse_metadata
from agent.guest_model.vm import Vm
from agent.ha import query as ha
from agent.ha.model import parse_ha_resources
from agent.ha.plan import select_allowed_nodes
from agent.ha.replication import diverged_disks, plan, snapshots
from agent.ha.replication.plan import GuestDisks, ReplicationClusterState
from agent.ha.replication.reconcile import reconcile_replication
from agent.ha.replication.room import list_replica_needs
from agent.ha.replication.transfer import update_replica
from agent.ha.transfers.query import find_route
from agent.ha.transfers.room import Room, require_room
from agent.node import config
from agent.node.guest_lock import lock_guest
from agent.node.storage import Zfs
from agent.ownership import query as definitions
from agent.ownership.keys import (
    OwnershipClaim,
    definition_copy_path,
    format_guest_key,
    parse_claim,
    parse_guest_key,
    select_claims,
)
from agent.ownership.replication_outcomes import (
    apply_all_latest_outcomes,
    read_latest_outcome,
    save_outcome,
)
from agent.ownership.replication_records import (
    REPLICATED_DISKS,
    REPLICATION_JOBS,
    ReplicatedDisks,
    ReplicationJob,
    ReplicationOutcome,
    list_diverged_nodes,
    parse_divergences,
    parse_replicated_disks,
    parse_replication_jobs,
    parse_replication_outcomes,
    select_divergence_record,
    select_outcome_record,
)
from agent.ownership.unavailable_nodes import parse_unavailable_nodes

# An error must fit into a CIB attribute and a line of output.
MAX_ERROR_CHARACTERS = 300
# One transfer of a guest at a time. `run_final_replication` takes only this lock: Pacemaker calls
# it, possibly for an operation that holds the guest's lock and waits for Pacemaker.
TRANSFER_LOCKS = Path("/run/slipway/replication")
UNFINISHED_MESSAGE = "the final replication after the guest's stop has not finished"
log = logging.getLogger(__name__)


class ReplicaStatus(BaseModel):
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


class DivergedDisks(BaseModel):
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


class ReplicationStatus(BaseModel):
    """The output of `slipway replicate list`."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    jobs: tuple[ReplicaStatus, ...]
    newer: tuple[DivergedDisks, ...] = ()


def read_replication_cluster_state(own: str, cluster: ClusterSnapshot) -> ReplicationClusterState:
    """Read the cluster state that jobs depend on. Raises SlipwayError without quorum."""
    seen = ha.read_ha_cluster_state(own, cluster)
    return ReplicationClusterState(
        own=own,
        members=seen.members,
        jobs=parse_replication_jobs(cluster.texts()),
        needed={
            key: frozenset(select_allowed_nodes(seen.groups.get(one.group or ""), seen))
            for key, one in seen.resources.items()
            if one.local
        },
    )


def read_guest_disks(name: str, cluster: ClusterSnapshot) -> GuestDisks:
    """Read a guest's disks. Raises SlipwayError if the cluster has no guest of this name."""
    key, claim = ha.find_guest_claim(name, cluster)
    kind = parse_guest_key(key)[0]
    if claim.node != local_node_name():
        return GuestDisks(key, claim)
    text, storages = definitions.read_local_definition(key), ha.read_storage_kinds()
    if kind == "vm":
        vm = Vm(text or definition_copy_path(key).read_text())
        what = plan.classify_vm_disks(key, claim, list_vm_disks(vm.xml, storages))
        return plan.add_unreplicated_devices(replace(what, uuid=vm.uuid), vm.parts, storages)
    # An HA-managed container's own file lacks the volumes that it got on another node.
    copy = definition_copy_path(key)
    if copy.exists() and (not text or key in parse_ha_resources(cluster.configuration)):
        text = copy.read_text()
    text = text or ""
    return plan.add_unreplicated_devices(
        _container_disks(key, claim, text, cluster), ContainerConfig(text).parts, storages
    )


def _container_disks(
    key: str, claim: OwnershipClaim, text: str, cluster: ClusterSnapshot
) -> GuestDisks:
    plain = parse_guest_key(key)[1]
    if record := parse_metadata(text):
        datasets, others = [], []
        for disk in record.disks:
            if isinstance(disk.storage, Zfs):
                datasets.append(f"{disk.storage.dataset}/container-{disk.name_for(plain)}")
            elif not disk.is_shared:
                others.append(f"{disk} ({disk.storage.kind})")
        return GuestDisks(key, claim, tuple(datasets), others=tuple(others))
    # An HA-managed container's metadata stays on its first node. Elsewhere its disk is the replica.
    made_here = (container_dir(plain) / METADATA_FILE).exists()
    if not made_here and (replica := parse_replicated_disks(cluster.texts(), key)):
        return GuestDisks(key, claim, replica)
    storage = (
        containers.read_container(plain).record.storage if made_here else config.load().storage
    )
    if isinstance(storage, Zfs):
        return GuestDisks(key, claim, (f"{storage.dataset}/container-{plain}",))
    return GuestDisks(key, claim, others=(f"the container's files ({storage.kind})",))


def save_job(
    name: str, nodes: Sequence[str], every: int, cluster: ClusterSnapshot, *, dry_run: bool = False
) -> Plan:
    """Add or change a job. Raises SlipwayError."""
    own = local_node_name()
    here, what = read_replication_cluster_state(own, cluster), read_guest_disks(name, cluster)
    made = plan.plan_job(what, nodes, every, here)
    before = here.jobs.get(what.key)
    for node in sorted(set(made.targets(own)) - set(before.nodes if before else ())):
        require_replica_room(what, node)
    _warn_of_omissions(what)
    if dry_run:
        units = plan.render_units({what.key: made}, {what.key: what.claim}, own)
        timers = plan.plan_systemd_timer_changes({}, units)
        return apply_plan((*timers, *_copies(what, made, own, cluster)), dry_run=True)
    REPLICATION_JOBS[what.key].write(cluster, made)
    _delete_records(what.key, before, made, cluster)
    reconcile_replication()
    return Plan()


def delete_job(name: str, cluster: ClusterSnapshot, *, dry_run: bool = False) -> Plan:
    """Remove a job. Its replicas are not deleted. Raises SlipwayError."""
    own = local_node_name()
    key, claim = ha.find_guest_claim(name, cluster)
    here = read_replication_cluster_state(own, cluster)
    job = plan.require_removable_job(key, here)
    if dry_run:
        units = plan.render_units({key: job}, {key: claim}, own)
        return apply_plan(plan.plan_systemd_timer_changes(units, {}), dry_run=True)
    REPLICATION_JOBS[key].delete(cluster)
    REPLICATED_DISKS[key].delete(cluster)
    _delete_records(key, job, None, cluster)
    reconcile_replication()
    return Plan()


def require_replica_room(what: GuestDisks, node: str) -> Room:
    """Return a member's room. Raises StorageFullError unless the next replication fits."""
    return require_room(node, list_replica_needs(what.datasets, node))


def _warn_of_omissions(what: GuestDisks) -> None:
    if parts := (*what.refused, *what.omitted):
        report_note(
            f"the replicas of {format_guest_key(what.key)} do not include: {'; '.join(parts)}"
        )


def _delete_records(
    key: str, before: ReplicationJob | None, after: ReplicationJob | None, shared: RecordStore
) -> None:
    """Delete the records of replicas that are no longer updated."""
    kept = after.nodes if after else ()
    for node in before.nodes if before else ():
        if node not in kept:
            select_outcome_record(key, node).delete(shared)
            select_divergence_record(key, node).delete(shared)


def replicate_guest(name: str, cluster: ClusterSnapshot, *, dry_run: bool = False) -> Plan:
    """Replicate to every target now. Raises SlipwayError, naming the targets that failed."""
    with lock_guest(name, "replication", skip=dry_run):
        cluster.refresh()
        return _run_job(name, cluster, dry_run=dry_run)


def _run_job(name: str, cluster: ClusterSnapshot, *, dry_run: bool) -> Plan:
    own = local_node_name()
    key, _ = ha.find_guest_claim(name, cluster)
    with nullcontext() if dry_run else file_lock(TRANSFER_LOCKS / key):
        cluster.refresh()
        here, what = read_replication_cluster_state(own, cluster), read_guest_disks(name, cluster)
        job = plan.require_runnable_job(what, here, ha.read_placement(what.key, cluster))
        if dry_run:
            for node in sorted(set(job.targets(own)) - parse_unavailable_nodes(cluster.texts())):
                require_replica_room(what, node)
            return apply_plan(_copies(what, job, own, cluster), dry_run=True)
        # Transfers take long, so each step of the run reads the records anew.
        failed = _run(what, job, own, Cib())
    if failed:
        raise SlipwayError("\n".join(failed))
    return Plan()


def _copies(
    what: GuestDisks, job: ReplicationJob, own: str, cluster: ClusterSnapshot
) -> list[Command]:
    routes = {node: find_route("replication", node, cluster) for node in job.targets(own)}
    return [each for node in routes for each in plan.plan_replication(what, node, routes[node])]


def _run(
    what: GuestDisks, job: ReplicationJob, own: str, shared: RecordStore, *, final: bool = False
) -> list[str]:
    """Replicate to every target that is not in maintenance; return a message per failure.

    The `final` run has no bandwidth limit, because the guest is down and Pacemaker's timeout runs.
    It may also use the target's reserve, because the guest would otherwise lose its last writes.
    """
    _warn_of_omissions(what)
    _announce_disks(what, own, shared)
    if own in list_diverged_nodes(shared.texts(), what.key):
        # The guest runs from this node's disk, so that disk has not diverged.
        select_divergence_record(what.key, own).delete(shared)
    targets = job.targets(own)
    available = set(targets) - parse_unavailable_nodes(shared.texts())
    failed = {
        node: line
        for node in sorted(available)
        if (line := _replicate(what, node, own, shared, final=final))
    }
    try:
        for dataset in what.datasets:
            snapshots.prune(dataset, targets, available - failed.keys())
    except SlipwayError as error:
        log.warning(
            "snapshots of %s stay until the next run: %s", format_guest_key(what.key), error
        )
    return list(failed.values())


def _announce_disks(what: GuestDisks, own: str, shared: RecordStore) -> None:
    """Record the disks that this member sends. After a disk was added, no replica is complete."""
    texts, record = shared.texts(), ReplicatedDisks(own, what.datasets)
    if REPLICATED_DISKS[what.key].read(texts) == record:
        return
    if not set(what.datasets) <= set(parse_replicated_disks(texts, what.key)):
        for key, node in parse_replication_outcomes(texts):
            if key == what.key:
                select_outcome_record(key, node).delete(shared)
    REPLICATED_DISKS[what.key].write(shared, record)


def run_final_replication(key: str, cluster: ClusterSnapshot) -> None:
    """Replicate a guest that has just stopped, before it starts on another node.

    Pacemaker waits for this, and meanwhile shows the guest on no node. Raises SlipwayError.
    """
    if key not in parse_replication_jobs(cluster.texts()):
        return
    own, shared = local_node_name(), Cib()
    _mark_unfinished(key, own, shared)
    with file_lock(TRANSFER_LOCKS / key):
        # A run that began before the stop may have reported its success meanwhile.
        _mark_unfinished(key, own, shared)
        cluster.refresh()
        what = read_guest_disks(parse_guest_key(key)[1], cluster)
        job = plan.require_runnable_job(what, read_replication_cluster_state(own, cluster))
        failed = _run(what, job, own, shared, final=True)
    if failed:
        raise SlipwayError("\n".join(failed))


def has_replicated(
    key: str, node: str, shared: RecordStore, replicate: Callable[[], object]
) -> bool:
    """Replicate, and return whether `node` is now up to date. Other targets may fail."""
    begin = int(time.time())
    try:
        replicate()
    except SlipwayError as error:
        log.warning("%s", error)
    last = read_latest_outcome(shared.texts(), key, node)
    return last is not None and not last.error and last.time >= begin


def _mark_unfinished(key: str, own: str, shared: RecordStore) -> None:
    """Record a failure in advance: the resource agent kills a run that takes too long."""
    texts = shared.texts()
    job, claim = parse_replication_jobs(texts).get(key), parse_claim(texts, key)
    if job is None or claim is None or claim.node != own:
        return
    for node in set(job.targets(own)) - parse_unavailable_nodes(texts):
        last = read_latest_outcome(texts, key, node) or ReplicationOutcome(own)
        if last.error != UNFINISHED_MESSAGE:
            failed = replace(last, source=own, error=UNFINISHED_MESSAGE)
            select_outcome_record(key, node).write(shared, failed)


def keep_diverged_disks(key: str, node: str, cluster: ClusterSnapshot) -> None:
    """Have a member preserve its newer data before a live migration overwrites its disks.

    Raises SlipwayError.
    """
    if node not in list_diverged_nodes(cluster.texts(), key):
        return
    own = local_node_name()
    with file_lock(TRANSFER_LOCKS / key):
        cluster.refresh()
        what = read_guest_disks(parse_guest_key(key)[1], cluster)
        plan.require_runnable_job(what, read_replication_cluster_state(own, cluster))
        # The member accepts the request only for disks that this node has announced.
        _announce_disks(what, own, cluster)
        _keep_newer(what, node, cluster)


def _keep_newer(what: GuestDisks, node: str, shared: RecordStore) -> None:
    """Have a member preserve the data that the guest wrote there after its last replication."""
    left = select_divergence_record(what.key, node).read(shared.texts())
    if left is None or left.kept:
        return
    asked = [
        plan.plan_remote_diverged_rename(
            node, dataset, left.suffix, [guid for _, guid in diverged_disks.list_snapshots(dataset)]
        )
        for dataset in what.datasets
    ]
    kept = tuple(name for each in asked if (name := run(each.argv).stdout.strip()))
    if kept:
        select_divergence_record(what.key, node).write(shared, replace(left, kept=kept))
    else:
        select_divergence_record(what.key, node).delete(shared)


def _replicate(what: GuestDisks, node: str, own: str, shared: RecordStore, *, final: bool) -> str:
    """Replicate to one target and record the result. Return a message if it failed."""
    last = read_latest_outcome(shared.texts(), what.key, node) or ReplicationOutcome(own)
    begin = int(time.time())
    try:
        # If one disk can no longer be replicated, the replicas of the others are useless.
        plan.check_disks(what)
        _keep_newer(what, node, shared)
        route = find_route("replication", node, ClusterSnapshot())
        if final:
            sent = update_replica(what, node, replace(route, bandwidth_mib=0))
        else:
            sent = update_replica(what, node, route, require_replica_room(what, node))
    except SlipwayError as error:
        text = plan.parse_failure_reason(
            error.output if isinstance(error, CommandFailed) else error.message
        )[:MAX_ERROR_CHARACTERS]
        save_outcome(shared, what.key, node, replace(last, source=own, error=text))
        return f"{parse_guest_key(what.key)[1]}: not replicated to {node}: {text}"
    # The start time is recorded, because later writes may be missing from the replica.
    save_outcome(shared, what.key, node, ReplicationOutcome(own, begin, sent))
    return ""


def read_replication_status(shared: RecordStore) -> ReplicationStatus:
    """Return the status of every replica in the cluster."""
    texts = apply_all_latest_outcomes(shared.texts())
    jobs = parse_replication_jobs(texts)
    owners, known = select_claims(texts, jobs), parse_replication_outcomes(texts)
    return ReplicationStatus(
        jobs=tuple(
            _row(key, job, owners[key].node, target, known.get((key, target)))
            for key, job in sorted(jobs.items())
            if key in owners
            for target in job.targets(owners[key].node)
        ),
        newer=tuple(
            DivergedDisks(
                guest=parse_guest_key(key)[1],
                node=node,
                started=datetime.fromtimestamp(left.time, UTC).isoformat(),
                lost=max(left.time - left.replica, 0) if left.replica else None,
                kept=left.kept,
            )
            for (key, node), left in sorted(parse_divergences(texts).items())
        ),
    )


def _row(
    key: str, job: ReplicationJob, source: str, target: str, outcome: ReplicationOutcome | None
) -> ReplicaStatus:
    done = outcome if outcome and outcome.time else None
    return ReplicaStatus(
        guest=parse_guest_key(key)[1],
        source=source,
        target=target,
        every=job.every,
        last=datetime.fromtimestamp(done.time, UTC).isoformat() if done else None,
        age=max(int(time.time()) - done.time, 0) if done else None,
        bytes=done.bytes if done else None,
        error=outcome.error if outcome else "",
    )
