"""Detaches a node's guests from the cluster when the node leaves. They keep running on the node."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import chain

from agent.cluster.pacemaker import pcs
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.core.command_plan import run_plan
from agent.core.errors import OperatorRequiredError
from agent.core.obstacle import ProblemWithRemedy
from agent.guest_model.lxc.model import CONFIG_FILE, container_dir
from agent.ha import plan as ha_plan
from agent.ha import query as ha
from agent.ha.handover import refresh_copy_before_ha_removal
from agent.ha.model import build_ha_status, parse_ha_resources
from agent.ha.replication import jobs as replication_jobs
from agent.ha.replication import ssh_keys
from agent.ownership import plan
from agent.ownership import query as definitions_query
from agent.ownership.archive import archive_definition
from agent.ownership.bundles import list_bundles
from agent.ownership.keys import definition_copy_path, format_guest_key, parse_guest_key
from agent.ownership.plan import DefinitionsState
from agent.ownership.replication_records import (
    REPLICATION_JOBS,
    ReplicationJob,
    parse_replication_jobs,
    select_outcome_record,
)
from agent.ownership.start_guard import REFUSED_START_DIR


@dataclass(frozen=True)
class GuestStateBeforeLeave:
    """The guests as seen by a node that is about to leave the cluster.

    Attributes:
        places: The node of each HA-managed guest, by key; None if the guest is stopped.
        jobs: The replication jobs, by guest key.
    """

    state: DefinitionsState
    places: Mapping[str, str | None] = field(default_factory=dict)
    jobs: Mapping[str, ReplicationJob] = field(default_factory=dict)


def select_ha_guests_leaving(seen: GuestStateBeforeLeave) -> tuple[str, ...]:
    """Return the HA-managed guests that leave with the node.

    These are the guests that run here, and the stopped guests that this node owns.
    """
    own, claims = seen.state.own, seen.state.claims
    return tuple(
        key
        for key, node in sorted(seen.places.items())
        if node == own or (node is None and key in claims and claims[key].node == own)
    )


def select_guests_leaving(seen: GuestStateBeforeLeave) -> tuple[str, ...]:
    """Return all guests that leave with the node."""
    own = {key for key, claim in seen.state.claims.items() if claim.node == seen.state.own}
    return tuple(sorted((own - seen.places.keys()).union(select_ha_guests_leaving(seen))))


def select_leftover_containers(seen: GuestStateBeforeLeave) -> tuple[str, ...]:
    """Return the HA-managed containers that stay in the cluster.

    LXC may still have their configuration here, and would start a second instance.
    """
    others = seen.places.keys() - set(select_guests_leaving(seen))
    return tuple(key for key in sorted(others) if parse_guest_key(key)[0] == "container")


def plan_remaining_replication_jobs(seen: GuestStateBeforeLeave) -> dict[str, ReplicationJob]:
    """Return the replication jobs of guests that stay in the cluster, without this node."""
    return {
        key: replace(job, nodes=tuple(node for node in job.nodes if node != seen.state.own))
        for key, job in sorted(seen.jobs.items())
        if seen.state.own in job.nodes and key not in select_guests_leaving(seen)
    }


def find_leave_obstacles(seen: GuestStateBeforeLeave) -> Iterator[ProblemWithRemedy]:
    """Yield an obstacle for everything that leaving would lose or duplicate. Pure."""
    state = seen.state
    for key, job in plan_remaining_replication_jobs(seen).items():
        if len(job.nodes) == 1:
            yield ProblemWithRemedy(
                what=f"{format_guest_key(key)} of {job.nodes[0]} has its only replica here",
                todo=f"on {job.nodes[0]}: slipway replicate create {parse_guest_key(key)[1]} NODE, "
                f"with another node; or: slipway replicate delete {parse_guest_key(key)[1]}",
            )
    for key in plan.find_ownership_conflicts(state):
        yield ProblemWithRemedy(
            what=f"{format_guest_key(key)} is defined here and belongs to {state.claims[key].node}",
            todo="remove its definition here, or rename it",
        )
    for key in plan.find_missing_definitions(state):
        yield ProblemWithRemedy(
            what=f"{format_guest_key(key)} belongs to {state.own}, which has no definition of it",
            todo="slipway cluster status",
        )


def check_guests_can_leave(seen: GuestStateBeforeLeave) -> None:
    """Raise OperatorRequiredError with every obstacle that keeps the node from leaving."""
    found = tuple(find_leave_obstacles(seen))
    if found:
        raise OperatorRequiredError(
            "; ".join(each.what for each in found),
            hint="\n  ".join(dict.fromkeys(each.todo for each in found)),
        )


def format_leave_plan(seen: GuestStateBeforeLeave) -> str:
    """Describe what happens to each guest when the node leaves."""
    back = select_ha_guests_leaving(seen)
    rows = [
        f"  {format_guest_key(key)} stays here{', without HA' if key in back else ''}"
        for key in select_guests_leaving(seen)
    ]
    return "\n".join([f"{seen.state.own} leaves the cluster:", *(rows or ["  it has no guests"])])


def read_guest_state_before_leave() -> GuestStateBeforeLeave:
    """Read the current state of the guests.

    Raises TransientError without quorum, and CommandFailed.
    """
    state = definitions_query.require_definitions_state(REFUSED_START_DIR)
    found = parse_ha_resources(ClusterSnapshot().configuration)
    seen = zip(found, build_ha_status(found, ClusterSnapshot().status), strict=True)
    return GuestStateBeforeLeave(
        state, {key: one.node for key, one in seen}, parse_replication_jobs(Cib().texts())
    )


def detach_guests(seen: GuestStateBeforeLeave, shared: RecordStore) -> None:
    """Detach this node's guests from the cluster, without stopping them.

    This is safe to repeat. Raises SlipwayError.
    """
    for key in select_ha_guests_leaving(seen):
        node, copied = seen.places[key], key in seen.state.copies
        uuid = definitions_query.read_copy_uuid(key)
        situation = ha.read_ha_cluster_state(seen.state.own, ClusterSnapshot())
        removal = ha_plan.plan_ha_remove(key, situation, node=node, copied=copied, uuid=uuid)
        refresh_copy_before_ha_removal(key, ClusterSnapshot())
        run_plan(removal.begin)
        run_plan(removal.finish, undo=False)
    # Standby keeps Pacemaker from moving other guests to this node.
    pcs.standby_node(seen.state.own)
    for key in set(select_guests_leaving(seen)) & seen.jobs.keys():
        replication_jobs.delete_job(parse_guest_key(key)[1], ClusterSnapshot())
    for key, job in plan_remaining_replication_jobs(seen).items():
        REPLICATION_JOBS[key].write(shared, job)
        select_outcome_record(key, seen.state.own).delete(shared)
    for key in select_leftover_containers(seen):
        (container_dir(parse_guest_key(key)[1]) / CONFIG_FILE).unlink(missing_ok=True)


def delete_cluster_guest_state() -> None:
    """Delete the cluster's guest data.

    Copies of definitions are archived first. This is safe to repeat. Raises SlipwayError, OSError.
    """
    for key in definitions_query.read_copy_digests():
        archive_definition(definition_copy_path(key))
        definition_copy_path(key).unlink()
    for bundle in chain.from_iterable(list_bundles().values()):
        bundle.path.unlink()
    for key in definitions_query.list_ha_markers():
        (definitions_query.HA_MARKER_DIR / key).unlink()
    ssh_keys.write_changed_files(ssh_keys.render_ssh_files({}, {}, ""))
