"""The operations of `slipway backup`."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Annotated, Any

from pydantic import Field, PositiveInt

from agent.access.scopes import SHARED, GuestsScope, ListScope, Visibility
from agent.backup import executor, failures, labels, status
from agent.backup.folders import resolve_backup_target
from agent.backup.model import KEEP_ALL, BackupKind, Retention, list_all_backups
from agent.backup.options import FROM, KEEP, KIND, NAMED_TARGET, TO
from agent.backup.plan import plan_delete_backup
from agent.backup.repository import access, editing, snapshots
from agent.backup.section import list_own_jobs
from agent.backup.settings import list_saved_times, plan_delete_expired_settings, save_settings
from agent.backup.transfer import executor as transfer
from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role, current_caller
from agent.core.cancellation import uninterruptible
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.obstacle import describe_error_with_remedy
from agent.core.operation import ChangeRequest, Plan, Request, apply_plan, operation
from agent.core.progress import report_output, warn
from agent.core.request_fields import OPEN, Open, Option, Restriction
from agent.ownership.owner import locate_guest
from agent.runtime.dispatch import router

# A listing spends this long on checking backups. The next one continues the work.
COUNTING_SECONDS = 20


class BackupRequest(ChangeRequest):
    """What to back up.

    Attributes:
        target: A directory or a storage, on the node of each guest.
        forward: If false, a guest of another node fails instead of being backed up there.
    """

    target: Annotated[str, NAMED_TARGET, TO]
    guests: Open[tuple[str, ...]] = ()
    keep: Annotated[PositiveInt | None, OPEN, KEEP] = None
    all: Annotated[
        bool, Restriction("backing up all guests"), Option("back up every guest of this node")
    ] = False
    cluster: Annotated[
        bool,
        Restriction("backing up the cluster's settings"),
        Option("also back up the node's and the cluster's settings; --all implies this"),
    ] = False
    here: Annotated[bool, OPEN, Option("skip guests that belong to other nodes")] = False
    forward: Open[bool] = True
    notes: Annotated[
        dict[str, Annotated[str, Field(max_length=1024)]],
        OPEN,
        Option("notes for a guest's backup", "GUEST=TEXT"),
    ] = {}

    def dump_given_values(self) -> dict[str, Any]:
        """Always give a count, because the previous release would otherwise keep 7 backups."""
        return {"keep": KEEP_ALL} | super().dump_given_values()

    @property
    def retention(self) -> Retention:
        """That of a manual backup."""
        return Retention(job="", keep=None if self.keep == KEEP_ALL else self.keep)


class DeleteRequest(ChangeRequest):
    """One backup. `kind` is needed only if a VM and a container have the name."""

    guest: Open[str]
    target: Annotated[str, NAMED_TARGET, FROM]
    time: Open[str]
    kind: Annotated[BackupKind | None, OPEN, KIND] = None


class TargetRequest(Request):
    """A backup target: a directory or a storage."""

    target: Annotated[str, FROM]


@dataclass(frozen=True)
class ListedBackup:
    """A row of `slipway backup list`. Only a repository reports notes and the flags.

    Attributes:
        unchecked: restic has saved it again, and the listing had no time to count its contents.
        job: The job that has made it; empty for a manual backup, and null if that is unknown.
    """

    kind: BackupKind
    time: str
    guest: str
    notes: str = ""
    protected: bool = False
    damaged: bool = False
    unchecked: bool = False
    job: str | None = None


def _group_by_node(request: BackupRequest) -> dict[str, list[str]]:
    """Return the named guests by the member that backs them up; "" is this node."""
    caller = current_caller()
    # A systemd unit has no caller, and never forwards.
    forward = request.forward and not request.here and bool(caller.name or caller.origin)
    groups, cluster = defaultdict(list), ClusterSnapshot()
    for name in request.guests:
        node = ""
        # A guest that cannot be located fails here, without stopping the others.
        with suppress(SlipwayError):
            node = locate_guest(name, None, cluster) if forward else ""
        groups["" if node == local_node_name() else node].append(name)
    return dict(groups)


def _locate_backup(request: BackupRequest) -> str:
    nodes = [] if request.all or request.cluster else list(_group_by_node(request))
    return nodes[0] if len(nodes) == 1 else ""


@operation(
    "backup.run",
    role=Role.ADMINISTRATOR,
    changes=True,
    task=True,
    locate=_locate_backup,
    scope=GuestsScope(),
)
def create_backups(request: BackupRequest) -> Plan:
    """Back up each guest on its node. Raises SlipwayError at the end if any backup failed."""
    if bool(request.guests) is request.all and (request.guests or not request.cluster):
        raise SlipwayError("name the guests, or give --all", code=ErrorCode.INVALID)
    groups = _group_by_node(request)
    if not any(groups):
        return back_up_here(request, request.retention)
    if request.cluster:
        groups.setdefault("", [])
    plan, errors = Plan(), []
    for node, names in sorted(groups.items()):
        update = {"guests": tuple(names), "forward": False, "cluster": request.cluster and not node}
        part = request.model_copy(update=update)
        try:
            if node:
                plan += router.call(create_backups, part, node)
            else:
                plan += back_up_here(part, request.retention)
        except (SlipwayError, OSError) as error:
            errors.append(f"on {node or local_node_name()} ({', '.join(names)}): {error}")
    return return_unless_failed(plan, errors)


def back_up_here(request: BackupRequest, retention: Retention) -> Plan:
    """Back up this node's guests for a job or a user. Raises SlipwayError at the end."""
    settings = request.cluster or request.all or bool(retention.job)
    own = executor.list_guests_to_back_up() if request.all or request.here else {}
    names = [name for name in request.guests if name in own or not request.here]
    names = sorted(own) if request.all else names
    if request.guests and not names and not request.cluster:
        if not settings or not _reaches_target(request.target):
            return Plan()
    cluster = ClusterSnapshot()
    target, is_repository = request.target, access.is_repository(request.target, cluster)
    if is_repository and retention.keep:
        retention = retention.model_copy(update={"repository": target})
        if access.read_repository(target, cluster).append_only:
            warn(f"the repository {target} is append-only, so no backup is deleted")
    if request.dry_run:
        plan, failed = (
            transfer.plan_backups(names, access.open_repository(target, cluster), retention)
            if is_repository
            else executor.plan_backups(names, resolve_backup_target(target), retention)
        )
        plan += plan_delete_expired_settings(target, retention) if settings else Plan()
        return return_unless_failed(plan, failed)
    with _recording_failure(target, names):
        if is_repository:
            restic = access.open_repository(target, cluster)
            failed = transfer.back_up_guests(names, restic, request.notes, retention)
        else:
            place = resolve_backup_target(target)
            failed = executor.back_up_guests(names, place, retention, notes=request.notes)
    _record_result(target, names, dict(line.split(": ", 1) for line in failed))
    if settings:
        failed += save_settings(target, retention, required=request.cluster)
    return return_unless_failed(Plan(), failed)


def _reaches_target(target: str) -> bool:
    """A job's target may exist only on the members that have its guests."""
    try:
        list_saved_times(target)
    except (SlipwayError, OSError) as error:
        warn(f"the settings were not saved by {local_node_name()}: {error}")
        return False
    return True


@contextmanager
def _recording_failure(target: str, names: Sequence[str]) -> Iterator[None]:
    """Record an error of the target as the failure of each guest's backup."""
    try:
        yield
    except (SlipwayError, OSError) as error:
        _record_result(target, names, dict.fromkeys(names, describe_error_with_remedy(error).what))
        raise


def return_unless_failed(plan: Plan, failed: Sequence[str]) -> Plan:
    """Return the plan, or else report the part that could be planned and raise the failures."""
    if not failed:
        return plan
    for line in plan.commands:
        report_output(line)
    unknown = all(executor.UNKNOWN_GUEST in line for line in failed)
    raise SlipwayError("\n".join(failed), code=ErrorCode.NOT_FOUND if unknown else None)


def _record_result(target: str, tried: Sequence[str], failed: Mapping[str, str]) -> None:
    """Record the result for `slipway problems`, if a job uses this backup target."""
    if target in {each.to for each in list_own_jobs().values()}:
        failures.record_results(target, tried, failed)


# The executor finds only the caller's own backups.
@operation("backup.delete", role=Role.ADMINISTRATOR, changes=True, scope=SHARED)
def delete_backup(request: DeleteRequest, cluster: ClusterSnapshot) -> Plan:
    """Delete one backup."""
    if access.is_repository(request.target, cluster):
        restic = access.open_repository(request.target, cluster)
        found = editing.find_backup(restic, request.guest, request.time, request.kind)
        return editing.delete_backup(restic, found, dry_run=request.dry_run)
    place = resolve_backup_target(request.target)
    backup = executor.find_backup(request.guest, place, request.time, request.kind)
    with uninterruptible():
        return apply_plan(plan_delete_backup(backup), dry_run=request.dry_run)


@operation("backup.list", role=Role.ADMINISTRATOR, changes=False)
def list_target_backups(
    request: TargetRequest, cluster: ClusterSnapshot
) -> tuple[ListedBackup, ...]:
    """Return the backups in a target, without the remains of failed ones."""
    if access.is_repository(request.target, cluster):
        restic = access.open_repository(request.target, cluster)
        saved = snapshots.list_counted_snapshots(restic, seconds=COUNTING_SECONDS)
        return tuple(
            ListedBackup(
                x.kind,
                x.time,
                x.guest,
                x.label.notes,
                x.protected,
                x.is_damaged,
                x.needs_count,
                x.label.job,
            )
            for x in snapshots.select_backups(saved, with_damaged=True)
        )
    found = list_all_backups(resolve_backup_target(request.target))
    return tuple(
        ListedBackup(x.kind, x.time, x.guest, job=labels.read_label(x.path).job) for x in found
    )


def _keep_status(found: status.BackupStatus, visible: Visibility) -> object:
    own = (each for each in found.guests if visible.has_guest(each.guest, each.kind))
    return status.BackupStatus(guests=tuple(own))


@operation("backup.status", role=Role.VIEWER, changes=False, scope=ListScope(_keep_status))
def read_status(_request: Request) -> status.BackupStatus:
    """Return the backup status of each guest of this node."""
    return status.read_backup_status()
