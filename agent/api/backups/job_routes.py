"""Backup jobs, which are those of `slipway backup job`."""

from __future__ import annotations

import secrets
from collections.abc import Mapping
from http import HTTPStatus
from typing import Annotated, Literal

from pydantic import Field

from agent.api.backups.options import BackupOptions, parse_retention
from agent.api.errors import ApiError, invalid
from agent.api.guests import find_guest, list_guests
from agent.api.parameters import Flag, Parameters, Words
from agent.api.properties import OptionTexts
from agent.api.routing import route
from agent.api.spellings.operations import Text
from agent.api.spellings.texts import check_deletable, merge_texts, read_texts, write_texts
from agent.api.storages.catalogue import find_storage
from agent.backup import job_operations as operations
from agent.backup.job_model import NAME_PATTERN, BackupJob
from agent.backup.job_operations import ListedSchedule
from agent.backup.model import KEEP_ALL
from agent.backup.repository.access import is_repository
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.runtime.dispatch.router import call
from agent.storage.volumes.query import DEFAULT_STORAGE

JobId = Annotated[str, Field(pattern=f"^{NAME_PATTERN.pattern}$", description="The job's name.")]
# These options have no effect, or only their one supported value.
RECORDED = ("comment", "compress", "notes-template", "notification-mode")


class IdParameters(Parameters):
    """A backup job."""

    id: JobId


class JobOptions(BackupOptions):
    """The options of a backup job."""

    schedule: str | None = Field(None, description="A calendar expression of systemd.")
    comment: Text | None = None
    mode: Literal["snapshot"] | None = None
    notes: Literal["{{guestname}}"] | None = Field(None, alias="notes-template")
    enabled: Flag = Field(True, description="Only 1 is supported.")
    repeat_missed: Flag = Field(True, alias="repeat-missed", description="Only 1 is supported.")


class CreateParameters(JobOptions):
    """A new backup job."""

    id: JobId | None = None


class UpdateParameters(JobOptions, IdParameters):
    """New options of a backup job."""

    delete: Words = ()


@route("GET", "/cluster/backup")
def list_jobs(_params: Parameters) -> list[dict[str, object]]:
    """List the backup jobs."""
    schedules, texts = call(operations.list_schedules, Request()), read_texts("backup-job")
    numbers = {guest.name: guest.vmid for guest in list_guests()}
    return [_describe(each, numbers, texts.get(each.name, {})) for each in schedules]


@route("GET", "/cluster/backup/{id}")
def read_job(params: IdParameters) -> dict[str, object]:
    """Return a backup job."""
    if found := [job for job in list_jobs(params) if job["id"] == params.id]:
        return found[0]
    raise _missing_error(params.id)


@route("POST", "/cluster/backup", Role.ADMINISTRATOR)
def create_job(params: CreateParameters) -> None:
    """Create a backup job."""
    name = params.id or f"backup-{secrets.token_hex(4)}"
    if any(each.name == name for each in call(operations.list_schedules, Request())):
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"backup job '{name}' already exists")
    if not params.schedule:
        raise invalid("schedule", "it is required")
    if not params.vmid and not params.all:
        raise invalid("vmid", "give either vmid or all")
    _save(name, BackupJob(on=params.schedule, to=DEFAULT_STORAGE, keep=KEEP_ALL), params)
    write_texts("backup-job", name, merge_texts({}, _list_recorded(params)))


@route("PUT", "/cluster/backup/{id}", Role.ADMINISTRATOR)
def change_job(params: UpdateParameters) -> None:
    """Change a backup job."""
    job, deleted = _find_job(params.id), params.delete
    check_deletable(
        deleted, *RECORDED, "vmid", "all", "prune-backups", "mode", "enabled", "bwlimit"
    )
    drops_guests = "vmid" in deleted if job.guests else "all" in deleted or params.all is False
    if drops_guests and not params.vmid and not params.all:
        raise invalid("vmid", "give either vmid or all")
    keep = KEEP_ALL if "prune-backups" in deleted else job.keep
    _save(params.id, job.model_copy(update={"keep": keep}), params)
    old = read_texts("backup-job").get(params.id, {})
    write_texts("backup-job", params.id, merge_texts(old, _list_recorded(params), deleted))


@route("DELETE", "/cluster/backup/{id}", Role.ADMINISTRATOR)
def delete_job(params: IdParameters) -> None:
    """Delete a backup job, and keep its backups."""
    _find_job(params.id)
    call(operations.delete_job, operations.JobRequest(name=params.id))
    write_texts("backup-job", params.id, {})


def _find_job(name: str) -> BackupJob:
    for each in call(operations.list_schedules, Request()):
        if each.name == name:
            return each.job
    raise _missing_error(name)


def _missing_error(name: str) -> ApiError:
    return ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"backup job '{name}' does not exist")


def _save(name: str, old: BackupJob, params: JobOptions) -> None:
    if not params.enabled:
        raise invalid("enabled", "a job cannot be disabled; delete it instead")
    if not params.repeat_missed:
        raise invalid("repeat-missed", "a missed job always runs at the node's next boot")
    if params.vmid and params.all:
        raise invalid("vmid", "give either vmid or all")
    if params.storage:
        storage = find_storage(params.storage)
        storage.require_content("backup", "storage")
        if storage.name != old.to and (storage.is_repository or is_repository(old.to)):
            old = old.model_copy(update={"keep": KEEP_ALL})
    visible = {guest.vmid: guest for guest in list_guests()} if params.vmid else {}
    names = [(visible.get(vmid) or find_guest(vmid)).name for vmid in dict.fromkeys(params.vmid)]
    request = operations.ScheduleRequest(
        name=name,
        calendar=params.schedule or old.on,
        target=params.storage or old.to,
        guests=() if params.all else tuple(names) or old.guests,
        keep=old.keep if params.retention is None else parse_retention(params.retention),
    )
    try:
        call(operations.save_job, request)
    except SlipwayError as error:
        if error.code != ErrorCode.INVALID or not params.schedule or error.where:
            raise
        raise invalid("schedule", error.message) from None


def _list_recorded(params: JobOptions) -> dict[str, object]:
    return {key: x for key, x in params.model_dump(by_alias=True).items() if key in RECORDED}


def _describe(
    found: ListedSchedule, numbers: Mapping[str, int], texts: OptionTexts
) -> dict[str, object]:
    job = found.job
    vmids = ",".join(str(numbers[name]) for name in job.guests if name in numbers)
    keeps_all = job.keep in (None, KEEP_ALL)
    return {
        **texts,
        "id": found.name,
        "type": "vzdump",
        "schedule": job.on,
        "storage": job.to,
        "mode": "snapshot",
        "enabled": 1,
        "next-run": found.next_run,
        **({"vmid": vmids} if job.guests else {"all": 1}),
        **({} if keeps_all else {"prune-backups": {"keep-last": str(job.keep)}}),
    }
