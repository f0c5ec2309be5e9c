"""What the cluster records under a guest's name: its HA resource and its replication job."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

from pydantic import TypeAdapter

from agent.cluster import local_daemons
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store import registry
from agent.core.command_plan import Command, plan_call, run_plan
from agent.core.errors import SlipwayError
from agent.core.progress import warn
from agent.ha import operations as ha
from agent.ha.model import HaResource, parse_ha_resources
from agent.ha.replication import jobs
from agent.ownership.handler import Handler
from agent.ownership.identity import GuestId
from agent.ownership.keys import parse_guest_key
from agent.ownership.publishing import publish
from agent.ownership.replication_records import ReplicationJob, parse_replication_jobs


@dataclass(frozen=True)
class Registration:
    """A guest's HA resource and replication job, if it has them."""

    resource: HaResource | None = None
    job: ReplicationJob | None = None

    def plan_removal(self, key: str, cluster: ClusterSnapshot) -> tuple[Command, ...]:
        """Plan to make the guest an ordinary one of this node. Undo registers it again."""
        name = parse_guest_key(key)[1]

        def leave_ha() -> None:
            cluster.refresh()
            ha.remove_ha_guest(ha.HaGuestRequest(guest=name), cluster)
            cluster.refresh()
            # This deletes the HA marker, with which a deleted definition would be restored.
            publish([key], cluster)

        def end_replication() -> None:
            jobs.delete_job(name, cluster)
            cluster.refresh()

        steps = []
        if self.resource:
            step = plan_call(leave_ha, "ha", "remove", name)
            steps.append(_with_undo(step, lambda: self._join_ha(name)))
        if self.job:
            step = plan_call(end_replication, "replicate", "delete", name)
            steps.append(_with_undo(step, lambda: self._replicate(name)))
        return tuple(steps)

    def plan_restoration(self, name: str) -> tuple[Command, ...]:
        """Plan to register the guest under a name."""
        steps = []
        if self.job:
            words = ("replicate", "create", name, *self.job.nodes)
            steps.append(plan_call(lambda: self._replicate(name), *words))
        if self.resource:
            group = ("--group", self.resource.group) if self.resource.group else ()
            failback = ("--failback",) if self.resource.failback else ()
            steps.append(
                plan_call(lambda: self._join_ha(name), "ha", "add", name, *group, *failback)
            )
        return tuple(steps)

    def _replicate(self, name: str) -> None:
        if self.job:
            jobs.save_job(name, self.job.nodes, self.job.every, ClusterSnapshot())
        # HA accepts the guest only with current replicas.
        if self.resource:
            jobs.replicate_guest(name, ClusterSnapshot())

    def _join_ha(self, name: str) -> None:
        if self.resource:
            group, failback = self.resource.group, self.resource.failback
            stopped = self.resource.wanted == "stopped"
            ha.add_ha_guest(
                ha.AddGuestRequest(
                    guest=name,
                    group=group,
                    failback=failback,
                    stopped=stopped,
                    ignore_networks=True,
                    max_restarts=self.resource.max_restarts,
                )
            )


def _with_undo(step: Command, restore: Callable[[], None]) -> Command:
    def undo() -> None:
        try:
            restore()
        except (SlipwayError, OSError) as error:
            warn(f"`{step}` was not undone: {error}")

    return replace(step, makes=True, undo_call=undo)


_JSON = TypeAdapter(Registration)


def find_registration(key: str, cluster: ClusterSnapshot) -> Registration:
    """Read a guest's registration. Raises SlipwayError."""
    if not local_daemons.is_cluster_configured():
        return Registration()
    resource = parse_ha_resources(cluster.configuration).get(key)
    return Registration(resource, parse_replication_jobs(cluster.texts()).get(key))


def _read(guest: GuestId, cluster: ClusterSnapshot) -> Any:
    found = find_registration(guest.key, cluster)
    return None if found == Registration() else _JSON.dump_python(found, mode="json")


def _attach(guest: GuestId, value: Any) -> None:
    cluster = ClusterSnapshot()
    wanted, found = _JSON.validate_python(value), find_registration(guest.key, cluster)
    if not found.resource and (wanted.resource or not found.job):
        publish([guest.key], cluster)
        run_plan(wanted.plan_restoration(guest.name), undo=False)


def _detach(guest: GuestId) -> None:
    """Only a job can outlast its guest's name: an HA-managed guest is known only to Slipway."""
    for records in (registry.REPLICATION_JOBS, registry.REPLICATED_DISKS):
        records[guest.key].delete(Cib())


_RECORDS = (
    registry.REPLICATION_JOBS,
    registry.REPLICATION_OUTCOMES,
    registry.REPLICATED_DISKS,
    registry.DIVERGENCES,
)
HANDLERS = (
    Handler(
        "ha",
        "HA settings and replication job",
        tuple(each.prefix for each in _RECORDS),
        _read,
        _attach,
        _detach,
    ),
)
