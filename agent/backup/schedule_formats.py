"""The formats in which backup jobs were stored up to 0.4.0. Pure.

A cluster had a record `schedule-NAME` with `KEEP|TARGET|GUESTS|CALENDAR` for each job. A standalone
node had only the units, whose command line held the job. Neither format can omit the count, so 7
stands for the default.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from pydantic import ValidationError

from agent.backup.job_model import NAME_PATTERN, BackupJob, BackupJobs
from agent.backup.model import DEFAULT_RETENTION
from agent.cluster.store.registry import BACKUP_SCHEDULES
from agent.ownership.keys import check_name

_RECORD = re.compile(r"([0-9]{1,9})\|([^|]*)\|([^|]*)\|(.*)")
_COMMAND = re.compile(
    r"^ExecStart=/usr/bin/slipway backup run (.*) --to (\S+) --keep (\d+)", re.MULTILINE
)
_CALENDAR = re.compile(r"^OnCalendar=(.*)$", re.MULTILINE)
# It marks the service of a job that has a record.
_CLUSTER_OPTION = "--here"


def make_job(on: str, to: str, keep: int, guests: Sequence[str]) -> BackupJob | None:
    """Return the job with these stored values; None if they are invalid."""
    try:
        return BackupJob(
            on=on, to=to, keep=None if keep == DEFAULT_RETENTION else keep, guests=guests
        )
    except ValidationError:
        return None


def parse_records(texts: Mapping[str, str]) -> BackupJobs:
    """Return the valid jobs among a cluster's records."""
    jobs = {}
    for name, text in sorted(BACKUP_SCHEDULES.read_all(texts).items()):
        if NAME_PATTERN.fullmatch(name) and (match := _RECORD.fullmatch(text)):
            keep, to, guests, on = match.groups()
            if job := make_job(on, to, int(keep), [x for x in guests.split(",") if x]):
                jobs[name] = job
    return jobs


def format_record(job: BackupJob) -> str:
    """Return a job's record."""
    return f"{job.keep or DEFAULT_RETENTION}|{job.to}|{','.join(job.guests)}|{job.on}"


def is_cluster_service(service: str) -> bool:
    """Return whether a service in this format belongs to a record."""
    return bool((match := _COMMAND.search(service)) and _CLUSTER_OPTION in match[1].split())


def parse_units(name: str, service: str, timer: str) -> BackupJob | None:
    """Return the job that units in this format hold."""
    command, calendar = _COMMAND.search(service), _CALENDAR.search(timer)
    if not (command and calendar and NAME_PATTERN.fullmatch(name)):
        return None
    guests = [word for word in command[1].split() if not word.startswith("--")]
    return make_job(calendar[1], command[2], int(command[3]), guests)


def format_arguments(job: BackupJob) -> str:
    """Return the arguments of `slipway backup run` in a job's service. Raises SlipwayError."""
    guests = " ".join(map(check_name, job.guests)) or "--all"
    return f"{guests} --to {job.to} --keep {job.keep or DEFAULT_RETENTION}"
