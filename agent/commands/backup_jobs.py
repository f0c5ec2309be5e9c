"""`slipway backup job`: periodic backups."""

from __future__ import annotations

import argparse

from agent.backup import job_operations as operations
from agent.backup.job_model import BackupJob
from agent.backup.job_operations import JobRequest, RunJobRequest, ScheduleRequest
from agent.backup.job_results import JobStatus, list_jobs
from agent.backup.repository.access import is_repository
from agent.commands.backup_repository import call_and_refresh
from agent.commands.calls import add_no_wait_option, call_change, call_operation
from agent.commands.guest_options import split_guests
from agent.commands.output import (
    add_list_command,
    add_show_command,
    find_entry,
    format_minute,
    print_entry,
    print_json,
    print_table,
)
from agent.commands.parsers import Subcommands, add_command_group, add_dry_run_option
from agent.commands.request_options import add_request_options, read_request, read_values
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request

EXAMPLE = "slipway backup job create nightly --on 03:00 --to nas --keep 14"


def add_parsers(backup: Subcommands) -> None:
    """Add `job` to `slipway backup`."""
    description = "Back up guests periodically. Each member backs up its own guests."
    actions = add_command_group(backup, "job", "manage scheduled backups", description, EXAMPLE)
    add_list_command(actions, "the backup jobs with their last results", show_jobs)
    add_show_command(actions, "a backup job", show_job, "nightly")

    description = "Create a backup job. Without GUEST, it covers all present and future guests."
    parser = _add_change(actions, "create", "create a backup job", description, EXAMPLE)
    set_handler(parser, create_job, report="Created backup job {name}.")

    description = "Change the given settings of a backup job. Named guests replace its list."
    example = "slipway backup job set nightly --keep 30"
    parser = _add_change(actions, "set", "change a backup job", description, example)
    parser.add_argument("--all", action="store_true", help="back up all guests")
    set_handler(parser, change_job, report="Changed backup job {name}.")

    description = (
        "Run a backup job now, on one member after the other. As at its scheduled time, it then "
        "deletes its own backups that have expired."
    )
    example = "slipway backup job run nightly"
    parser = add_command(actions, "run", "run a backup job now", description, example)
    parser.add_argument("name", metavar="NAME", help="name of the job")
    add_request_options(parser, RunJobRequest)
    add_dry_run_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, run_job, report="Finished backup job {name}.")

    description = "Delete a backup job. Its backups are kept."
    example = "slipway backup job delete nightly"
    parser = add_command(actions, "delete", "delete a backup job", description, example)
    parser.add_argument("name", metavar="NAME", help="name of the job")
    add_dry_run_option(parser)
    set_handler(parser, delete_job, report="Deleted backup job {name}.")


def _add_change(actions: Subcommands, verb: str, *texts: str) -> argparse.ArgumentParser:
    parser = add_command(actions, verb, *texts)
    parser.add_argument("name", metavar="NAME", help="name of the job")
    parser.add_argument("guests", metavar="GUEST", nargs="*", help="guests to back up")
    add_request_options(parser, ScheduleRequest)
    add_dry_run_option(parser)
    return parser


def show_jobs(options: argparse.Namespace) -> int:
    """Print the jobs."""
    jobs = call_operation(options, list_jobs, Request())
    if options.json:
        return print_json(jobs)
    return print_table(
        "NAME,SCHEDULE,TARGET,GUESTS,NEXT RUN,LAST BACKUP,RESULT", map(_format_row, jobs)
    )


def _format_row(job: JobStatus) -> tuple[str, ...]:
    times = map(format_minute, (job.next_run, job.last_backup))
    return job.name, job.on, job.to, ",".join(job.guests) or "all", *times, job.result


def show_job(options: argparse.Namespace) -> int:
    """Print a job with its problems."""
    jobs = {x.name: x.model_dump() for x in call_operation(options, list_jobs, Request())}
    for job in () if options.json else jobs.values():
        job |= {key: format_minute(job[key]) for key in ("next_run", "last_backup")}
        job |= {key: job[key] or "all" for key in ("guests", "nodes")}
        job["keep"] = job["keep"] or "as in the repository"
    return print_entry(options, "backup job", jobs)


def _read_jobs(options: argparse.Namespace) -> dict[str, BackupJob]:
    return {x.name: x.job for x in call_operation(options, operations.list_schedules, Request())}


def create_job(options: argparse.Namespace) -> int:
    """Create a job. Raises SlipwayError if it exists."""
    if options.name in _read_jobs(options):
        raise SlipwayError(
            f"the backup job {options.name} already exists",
            hint=f"To change it, run: slipway backup job set {options.name}",
            code=ErrorCode.CONFLICT,
        )
    return _save(options)


def change_job(options: argparse.Namespace) -> int:
    """Change the given settings of a job, and keep the others. Raises SlipwayError."""
    if options.all and options.guests:
        raise SlipwayError("name the guests, or give --all", code=ErrorCode.INVALID)
    old = find_entry("backup job", options.name, _read_jobs(options))
    kept: dict[str, object] = {"calendar": old.on, "target": old.to, "keep": old.keep}
    given = read_values(ScheduleRequest, options)
    if (target := given.get("target", old.to)) != old.to and is_repository(target):
        del kept["keep"]
    if not (options.all or options.guests):
        kept["guests"] = old.guests
    return _save(options, **kept | given)


def _save(options: argparse.Namespace, **values: object) -> int:
    values.setdefault("guests", split_guests(options.guests))
    request = read_request(ScheduleRequest, options, **values)
    return call_change(options, operations.save_job, request)


def run_job(options: argparse.Namespace) -> int:
    """Run a job now. Raises SlipwayError if any backup failed."""
    return call_and_refresh(options, operations.run_job, read_request(RunJobRequest, options))


def delete_job(options: argparse.Namespace) -> int:
    """Delete a job."""
    request = read_request(JobRequest, options)
    return call_change(options, operations.delete_job, request)
