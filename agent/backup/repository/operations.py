"""The operations of `slipway backup repository`, `slipway backup verify` and `backup set`."""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime
from typing import Annotated

from pydantic import Field, field_validator

from agent.access.scopes import SHARED
from agent.backup import folder_verification
from agent.backup.model import BackupKind
from agent.backup.options import FROM, FROM_REPOSITORY, KIND
from agent.backup.repository import (
    access,
    creation,
    editing,
    maintenance,
    query,
    restore_tests,
    state,
    verification,
)
from agent.backup.repository.model import Repositories, Repository
from agent.backup.repository.section import SECTION
from agent.backup.section import read_jobs
from agent.cluster.names import local_node_name
from agent.configuration import change_section, read_section
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import Name
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Plan, Request, Secret, operation
from agent.core.progress import report_output
from agent.core.request_fields import OPEN, Open, Option
from agent.node import hypervisor
from agent.storage import registry

SECRET_KEYS = ("password", "secret")
CONNECTION_KEYS = {"location", "username", "secret", "host_key", "ca_certificate", "region"}


class RepositoryRequest(ChangeRequest):
    """One repository."""

    name: Name


class SetRequest(RepositoryRequest):
    """`settings` has fields of `Repository`, where null restores a default. Secrets are apart."""

    settings: dict[str, str | int | bool | None] = {}
    secret: Secret | None = None

    @field_validator("settings")
    @classmethod
    def _check(cls, settings: dict[str, object]) -> dict[str, object]:
        if unknown := settings.keys() - (Repository.model_fields.keys() - SECRET_KEYS):
            raise ValueError(f"{min(unknown)} is not a setting of a repository")
        if "@" in (location := str(settings.get("location"))) and (
            not location.startswith("sftp://") or ":" in location.rpartition("@")[0][7:]
        ):
            raise ValueError("a location must not contain credentials; use --secret-file")
        return settings


class AddRequest(SetRequest):
    """An existing repository needs its `password`, or the private `key` of the certificate.

    Without `show_password`, a password is generated only if there is a certificate to seal it for.
    """

    password: Secret | None = None
    key: Secret | None = None
    show_password: bool = False


class MaintenanceRequest(ChangeRequest):
    """The repository to maintain now. A `scheduled` run prunes only once a week."""

    name: Name
    scheduled: bool = False


class RepairRequest(Request):
    """The repository to repair."""

    name: Name
    delete_damaged: Annotated[
        bool, Option("also delete the backups that have lost data, even protected ones")
    ] = False


class VerifyRequest(Request):
    """A repository, a directory or a storage. `own` skips other nodes' guests in a directory."""

    target: Annotated[str, FROM]
    own: bool = False


class ChangeBackupRequest(Request):
    """A backup in a repository, and its new notes or protection."""

    guest: Open[str]
    target: Annotated[str, OPEN, FROM_REPOSITORY]
    time: Open[str]
    kind: Annotated[BackupKind | None, OPEN, KIND] = None
    notes: Annotated[
        Annotated[str, Field(max_length=1024)] | None,
        OPEN,
        Option("notes; empty to remove them", "TEXT"),
    ] = None
    protected: Annotated[bool | None, OPEN, Option("prevent the backup's deletion")] = None


class DueWork(LenientModel):
    """The `repositories` to maintain, the `tests` as repository and VM, and `folders` to verify."""

    repositories: tuple[str, ...]
    tests: tuple[tuple[str, str], ...]
    folders: tuple[str, ...]


@operation("backup.repository.add", role=Role.ADMINISTRATOR, changes=True)
def add_repository(request: AddRequest) -> creation.AddedRepository:
    """Create a repository, or connect to an existing one."""
    storages = set(registry.load())
    with suppress(SlipwayError):
        storages.update(each.name for each in hypervisor.list_pools())
    if request.name in storages:
        raise SlipwayError(
            f"a storage is already named {request.name}", code=ErrorCode.CONFLICT, field="name"
        )
    values = {**request.settings, "secret": request.secret, "password": request.password}
    # Other members may not have this directory.
    if str(values.get("location")).startswith(("/", "storage:")):
        values.setdefault("maintenance_node", local_node_name())
    return creation.add_repository(
        request.name,
        values,
        request.key,
        show_password=request.show_password,
        dry_run=request.dry_run,
    )


@operation("backup.repository.set", role=Role.ADMINISTRATOR, changes=True)
def change_repository(request: SetRequest) -> Plan:
    """Change a repository's settings. A new location or login must open the repository."""
    name = request.name
    changes = {**request.settings, **({"secret": request.secret} if request.secret else {})}
    if not changes:
        raise SlipwayError("give at least one setting to change", code=ErrorCode.INVALID)

    def change(old: Repositories) -> Repositories:
        if name not in old:
            raise access.make_unknown_repository_error(name)
        values = dict(old[name]) | changes
        if not values["username"] and not values["host_key"] and "secret" not in changes:
            values["secret"] = None
        return old | {name: creation.parse_repository(name, values)}

    if changes.keys() & CONNECTION_KEYS:
        access.connect(name, change(read_section(SECTION))[name]).check_access()
    summary = f"change the backup repository {name}"
    return change_section(SECTION, change, dry_run=request.dry_run, summary=summary)


@operation("backup.repository.remove", role=Role.ADMINISTRATOR, changes=True)
def remove_repository(request: RepositoryRequest) -> Plan:
    """Remove a repository and its password from the configuration. Its data is kept."""
    access.read_repository(request.name)
    if jobs := [name for name, job in read_jobs().items() if job.to == request.name]:
        raise SlipwayError(
            f"these jobs back up to the repository {request.name}: {', '.join(jobs)}",
            hint="First delete them, or give them another target: "
            f"slipway backup job set {jobs[0]} --to TARGET",
            code=ErrorCode.CONFLICT,
        )
    plan = creation.delete_entry(request.name, dry_run=request.dry_run)
    if not request.dry_run:
        state.delete_state(request.name)
        restore_tests.delete_results(request.name)
    return plan


@operation("backup.repository.list", role=Role.VIEWER, changes=False)
def list_repositories(_request: Request) -> tuple[query.ListedRepository, ...]:
    """List the repositories, with the results of their maintenance."""
    return tuple(query.list_repositories())


def _locate(request: MaintenanceRequest | RepairRequest | VerifyRequest) -> str:
    """Return the maintenance node, whose lock keeps a prune away from a verification."""
    name = request.target if isinstance(request, VerifyRequest) else request.name
    if access.is_repository(name):
        return state.find_maintenance_node(access.read_repository(name))
    return ""


@operation(
    "backup.repository.maintain", role=Role.ADMINISTRATOR, changes=True, task=True, locate=_locate
)
def maintain_repository(request: MaintenanceRequest) -> Plan:
    """Run a repository's daily maintenance now. Raises SlipwayError if a part of it failed."""
    name = request.name
    if request.dry_run:
        return maintenance.plan_retention(access.open_repository(name))
    settings = access.read_repository(name)
    if errors := maintenance.maintain(name, settings, is_scheduled=request.scheduled):
        raise SlipwayError("\n".join(errors), where=f"repository {name}")
    if damage := state.read_state(name).damage:
        raise verification.DamagedRepositoryError(name, damage)
    return Plan()


@operation("backup.due", role=Role.ADMINISTRATOR, changes=False)
def list_due_work(_request: Request) -> DueWork:
    """Return the scheduled work that this node must do now."""
    own, now = [x for x in query.list_repositories() if x.node == local_node_name()], datetime.now()
    return DueWork(
        repositories=tuple(
            x.name for x in own if maintenance.is_due(x.settings["window"], x.state, now)
        ),
        tests=tuple(
            (x.name, vm)
            for x in own
            for vm in restore_tests.select_due_vms(
                access.read_repository(x.name), x.scheduled_tests, now
            )
        ),
        folders=folder_verification.list_due_targets(),
    )


@operation(
    "backup.repository.repair", role=Role.ADMINISTRATOR, changes=True, task=True, locate=_locate
)
def repair_repository(request: RepairRequest) -> Plan:
    """Remove damaged data. Raises SlipwayError while backups that need it remain."""
    restic = access.open_repository(request.name)
    editing.check_writable(restic)
    with maintenance.lock_maintenance(request.name):
        damaged = verification.repair(restic, delete_damaged=request.delete_damaged)
    for each in damaged:
        report_output(f"{'deleted' if request.delete_damaged else 'damaged'}: {each.subject}")
    if damaged and not request.delete_damaged:
        raise SlipwayError(
            "the listed backups have lost data",
            where=f"repository {request.name}",
            hint="Back up their guests again, which restores the data that they still have. Then "
            f"run: slipway backup repository repair {request.name} --delete-damaged",
        )
    return Plan()


@operation("backup.verify", role=Role.ADMINISTRATOR, changes=True, task=True, locate=_locate)
def verify_backups(request: VerifyRequest) -> Plan:
    """Read all backups in a target. Raises SlipwayError if any is damaged."""
    if access.is_repository(request.target):
        with maintenance.lock_maintenance(request.target):
            verification.verify_all(access.open_repository(request.target))
    else:
        folder_verification.verify_target(request.target, own_only=request.own)
    return Plan()


# Only the caller's own backups are found.
@operation("backup.set", role=Role.ADMINISTRATOR, changes=True, scope=SHARED)
def change_backup(request: ChangeBackupRequest) -> Plan:
    """Change the notes or the protection of a backup in a repository."""
    if request.notes is None and request.protected is None:
        raise SlipwayError("give the notes or the protection to set", code=ErrorCode.INVALID)
    restic = access.open_repository(request.target)
    backup = editing.find_backup(restic, request.guest, request.time, request.kind)
    editing.change_backup(restic, backup, request.notes, request.protected)
    return Plan()
