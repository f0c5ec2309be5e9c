"""The operations of `slipway backup job`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Annotated

from pydantic import Field, field_validator

from agent.backup import schedule
from agent.backup.folders import resolve_backup_target
from agent.backup.job_model import NAME_PATTERN, SAFE_TARGET_PATTERN, BackupJob, BackupJobs
from agent.backup.model import KEEP_ALL, Retention
from agent.backup.operations import BackupRequest, back_up_here, return_unless_failed
from agent.backup.options import JOB_KEEP, TO
from agent.backup.repository import access
from agent.backup.section import SECTION, read_jobs
from agent.cluster.names import local_node_name
from agent.configuration import change_section
from agent.configuration.store import list_member_names
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError, blaming
from agent.core.field_types import NodeName
from agent.core.operation import ChangeRequest, Plan, Request, operation
from agent.core.request_fields import Option
from agent.runtime.dispatch import router


class JobRequest(ChangeRequest):
    """One job."""

    name: str

    @field_validator("name")
    @classmethod
    def _check_name(cls, name: str) -> str:
        if not NAME_PATTERN.fullmatch(name):
            raise ValueError("a job's name has up to 41 of the characters a-z, 0-9 and -")
        return name


class ScheduleRequest(JobRequest):
    """A job. Without `guests`, it covers all. Without `nodes`, an existing job keeps its own."""

    calendar: Annotated[
        str, Option('systemd calendar event, such as daily or "Sat 03:00"', "TIME", "on")
    ] = ""
    target: Annotated[str, TO] = ""
    guests: tuple[str, ...] = ()
    keep: Annotated[Annotated[int, Field(ge=1, le=KEEP_ALL)] | None, JOB_KEEP] = None
    nodes: Annotated[
        tuple[NodeName, ...] | None, Option("members that run the job", "NODE", empty=("all",))
    ] = None


class RunJobRequest(JobRequest):
    """The job to run now."""

    here: Annotated[bool, Option("back up only the guests of this node")] = False


@dataclass(frozen=True)
class ListedSchedule:
    """A job, and the time of its next run; 0 if it will not run again.

    The job's `keep` is null if a repository's retention applies.
    """

    name: str
    job: BackupJob
    next_run: int


def _find_job(jobs: BackupJobs, name: str) -> BackupJob:
    if name not in jobs:
        raise SlipwayError(
            f"there is no backup job {name}",
            hint="See: slipway backup job list",
            code=ErrorCode.NOT_FOUND,
        )
    return jobs[name]


def _find_keep(job: BackupJob) -> int | None:
    return job.find_keep(in_repository=access.is_repository(job.to))


@operation("backup.schedule.list", role=Role.VIEWER, changes=False)
def list_schedules(_request: Request) -> tuple[ListedSchedule, ...]:
    """List the jobs."""
    return tuple(
        ListedSchedule(
            name, job.model_copy(update={"keep": _find_keep(job)}), schedule.find_next_run(job.on)
        )
        for name, job in read_jobs().items()
    )


@operation("backup.schedule", role=Role.ADMINISTRATOR, changes=True)
def save_job(request: ScheduleRequest) -> Plan:
    """Create or replace a job."""
    if not request.calendar or not request.target:
        raise SlipwayError("a job needs --on and --to", code=ErrorCode.INVALID)
    with blaming("target"):
        if not SAFE_TARGET_PATTERN.fullmatch(request.target):
            raise SlipwayError(
                "a job's target may contain only letters, digits and . _ / : + -",
                where=request.target,
                code=ErrorCode.INVALID,
            )

    def edit(jobs: BackupJobs) -> BackupJobs:
        old = jobs.get(request.name)
        nodes = old.nodes if old and request.nodes is None else request.nodes or ()
        values = {"keep": request.keep, "guests": request.guests, "nodes": nodes}
        job = BackupJob(on=request.calendar, to=request.target, **values)
        # A file may name a directory before it exists, but a command's is more likely mistyped.
        if job.runs_on(local_node_name()) and not access.is_repository(job.to):
            with blaming("target"):
                resolve_backup_target(job.to)
        return dict(sorted((jobs | {request.name: job}).items()))

    summary = f"save the backup job {request.name}"
    return change_section(SECTION, edit, dry_run=request.dry_run, summary=summary)


@operation("backup.schedule.remove", role=Role.ADMINISTRATOR, changes=True)
def delete_job(request: JobRequest) -> Plan:
    """Delete a job, and keep its backups."""

    def edit(jobs: BackupJobs) -> BackupJobs:
        _find_job(jobs, request.name)
        return {name: job for name, job in jobs.items() if name != request.name}

    summary = f"delete the backup job {request.name}"
    return change_section(SECTION, edit, dry_run=request.dry_run, summary=summary)


@operation("backup.job.run", role=Role.ADMINISTRATOR, changes=True, task=True)
def run_job(request: RunJobRequest) -> Plan:
    """Run a job now on its members. Raises SlipwayError at the end if any backup failed."""
    job, own = _find_job(read_jobs(), request.name), local_node_name()
    members = [x for x in ([own] if request.here else list_member_names()) if job.runs_on(x)]
    if not members:
        raise SlipwayError(
            f"the job {request.name} runs only on {', '.join(job.nodes)}", code=ErrorCode.CONFLICT
        )
    if members == [own]:
        return _run_here(request, job)
    plan, errors = Plan(), []
    for node in members:
        part = request.model_copy(update={"here": True})
        try:
            plan += _run_here(part, job) if node == own else router.call(run_job, part, node)
        except (SlipwayError, OSError) as error:
            errors.append(f"on {node}: {error}")
    return return_unless_failed(plan, errors)


def _run_here(request: RunJobRequest, job: BackupJob) -> Plan:
    backups = BackupRequest(
        target=job.to, guests=job.guests, all=not job.guests, here=True, dry_run=request.dry_run
    )
    return back_up_here(backups, Retention(job=request.name, keep=_find_keep(job)))
