"""What the cluster records under a VM's name: its HA resource and its replication job."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from agent.cluster import local_daemons
from agent.cluster.pacemaker.cib import Cib
from agent.core.command_plan import Command, plan_call
from agent.core.errors import SlipwayError
from agent.core.progress import warn
from agent.guests.backup.schedule import list_local_schedules
from agent.guests.definitions.replication_records import ReplicationJob, parse_replication_jobs
from agent.guests.definitions.sync import sync_definitions
from agent.guests.ha import operations as ha
from agent.guests.ha.model import HaResource, parse_ha_resources
from agent.guests.ha.query import read_cib
from agent.guests.replication import jobs
from agent.guests.vms.definition import VmState


@dataclass(frozen=True)
class Registration:
    """A VM's HA resource and replication job, if it has them."""

    resource: HaResource | None = None
    job: ReplicationJob | None = None

    def plan_removal(self, name: str) -> tuple[Command, ...]:
        """Plan to make the VM an ordinary one of this node. Undo registers it again."""

        def leave_ha() -> None:
            ha.remove_ha_guest(ha.HaGuestRequest(guest=name))
            # This deletes the HA marker, with which a deleted definition would be restored.
            sync_definitions()

        steps = []
        if self.resource:
            step = plan_call(leave_ha, "ha", "remove", name)
            steps.append(_with_undo(step, lambda: self._join_ha(name)))
        if self.job:
            step = plan_call(lambda: jobs.delete_job(name), "replicate", "remove", name)
            steps.append(_with_undo(step, lambda: self._replicate(name)))
        return tuple(steps)

    def plan_restoration(self, name: str) -> tuple[Command, ...]:
        """Plan to register the VM under a name."""
        steps = []
        if self.job:
            words = ("replicate", "add", name, *self.job.nodes)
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
            jobs.save_job(name, self.job.nodes, self.job.every)
        # HA accepts the VM only with current replicas.
        if self.resource:
            jobs.replicate_guest(name)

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
                )
            )


def _with_undo(step: Command, restore: Callable[[], None]) -> Command:
    def undo() -> None:
        try:
            restore()
        except (SlipwayError, OSError) as error:
            warn(f"`{step}` was not undone: {error}")

    return replace(step, makes=True, undo_call=undo)


def read_registration(vm: VmState) -> Registration:
    """Read a VM's registration. Raises SlipwayError."""
    if not local_daemons.is_cluster_configured():
        return Registration()
    resource = parse_ha_resources(read_cib()).get(vm.key)
    return Registration(resource, parse_replication_jobs(Cib().texts()).get(vm.key))


def warn_of_backup_schedules(name: str) -> None:
    """Warn of the backup schedules that list a name which no VM has any more."""
    for schedule, settings in sorted(list_local_schedules().items()):
        if name in settings.guests:
            warn(f"the backup schedule {schedule} lists {name}; see: slipway backup schedule")
