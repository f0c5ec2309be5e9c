"""The operations of `slipway replicate`."""

from __future__ import annotations

from agent.access.scopes import ListScope, Visibility
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.operation import ChangeRequest, Plan, Request, operation
from agent.ha.query import locate_if_responding
from agent.ha.replication import diverged_disks, jobs
from agent.ha.replication.align import roll_back_to_common_snapshot
from agent.ha.replication.jobs import ReplicationStatus
from agent.node.guest_lock import lock_guest
from agent.ownership.owner import locate_guest
from agent.ownership.replication_records import parse_replicated_disks


class JobRequest(ChangeRequest):
    """The guest whose job is meant."""

    guest: str


class AddJobRequest(JobRequest):
    """A job's target nodes, and its interval in seconds."""

    nodes: tuple[str, ...]
    every: int


class HookRequest(Request):
    """A guest's key, as hooks and resource agents know it."""

    key: str


class SetAsideRequest(Request):
    """A disk, the suffix for its new name, and the GUIDs of the sender's snapshots."""

    dataset: str
    suffix: str
    guids: tuple[str, ...]


def _locate(request: JobRequest) -> str:
    return locate_guest(request.guest, None, ClusterSnapshot())


def _keep_replicas(found: ReplicationStatus, visible: Visibility) -> object:
    return ReplicationStatus(
        jobs=tuple(each for each in found.jobs if visible.has_guest(each.guest)),
        newer=tuple(each for each in found.newer if visible.has_guest(each.guest)),
    )


@operation("replicate.list", role=Role.VIEWER, changes=False, scope=ListScope(_keep_replicas))
def list_replicas(_request: Request, cluster: ClusterSnapshot) -> ReplicationStatus:
    """Return the status of every replica in the cluster."""
    return jobs.read_replication_status(cluster)


@operation("replicate.add", role=Role.ADMINISTRATOR, changes=True, locate=_locate)
def add_replication_job(request: AddJobRequest, cluster: ClusterSnapshot) -> Plan:
    """Create or change a job."""
    with lock_guest(request.guest, "replicate create", skip=request.dry_run):
        cluster.refresh()
        return jobs.save_job(
            request.guest, request.nodes, request.every, cluster, dry_run=request.dry_run
        )


@operation(
    "replicate.remove",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=lambda request: locate_if_responding(request.guest, ClusterSnapshot()),
)
def remove_replication_job(request: JobRequest, cluster: ClusterSnapshot) -> Plan:
    """Remove a job. This changes only records, so it also works while the guest's node is down."""
    with lock_guest(request.guest, "replicate delete", skip=request.dry_run):
        cluster.refresh()
        return jobs.delete_job(request.guest, cluster, dry_run=request.dry_run)


@operation("replicate.run", role=Role.ADMINISTRATOR, changes=True, task=True, locate=_locate)
def run_replication_job(request: JobRequest, cluster: ClusterSnapshot) -> Plan:
    """Replicate a guest to all of its targets now."""
    return jobs.replicate_guest(request.guest, cluster, dry_run=request.dry_run)


@operation("replicate.run-scheduled", role=Role.ROOT, changes=True)
def run_scheduled_job(request: JobRequest, cluster: ClusterSnapshot) -> Plan:
    """Replicate for this node's timer. It fails if the guest has moved to another node."""
    return jobs.replicate_guest(request.guest, cluster, dry_run=request.dry_run)


@operation("replicate.finish", role=Role.ROOT, changes=True)
def finish_replication(request: HookRequest, cluster: ClusterSnapshot) -> None:
    """Replicate a guest that Pacemaker has just stopped."""
    jobs.run_final_replication(request.key, cluster)


@operation("replicate.align", role=Role.ROOT, changes=True)
def align_replica(request: HookRequest, cluster: ClusterSnapshot) -> None:
    """Bring the disks of a replica to the same instant."""
    roll_back_to_common_snapshot(parse_replicated_disks(cluster.texts(), request.key))


@operation("replicate.set-aside", role=Role.ROOT, changes=True)
def rename_diverged_disk(request: SetAsideRequest) -> str:
    """Keep a diverged disk under another name. Return that name, or "" if it has not diverged."""
    return diverged_disks.rename_diverged_disk(request.dataset, request.suffix, request.guids)
