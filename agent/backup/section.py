"""The section `backup-jobs` of the cluster's configuration: the backup schedules.

The value is kept where `slipway backup job` keeps it: in the schedules' records, which every
member turns into units, or on a standalone node in the units themselves.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Annotated

from pydantic import Field, ValidationError

from agent.backup import schedule
from agent.backup.job_references import check_schedule_references
from agent.backup.model import DEFAULT_RETENTION
from agent.backup.schedule import NAME_PATTERN, SAFE_TARGET_PATTERN, BackupSchedule
from agent.cluster.store.records import Transaction
from agent.configuration import NodeFiles, ReleasedRecords, Section
from agent.configuration.model import SectionReader
from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.core.model import Model

JobName = Annotated[str, Field(pattern=f"^{NAME_PATTERN.pattern}$")]


class BackupJob(Model):
    """A backup schedule. The keys are the options of `slipway backup job`."""

    on: str = Field(description="A systemd calendar expression, such as `daily`")
    to: str = Field(
        pattern=f"^{SAFE_TARGET_PATTERN.pattern}$", description="A storage, or an absolute path"
    )
    keep: int = Field(
        DEFAULT_RETENTION, ge=1, lt=10**9, description="Number of backups to keep of each guest"
    )
    guests: tuple[str, ...] = Field((), description="Guests to back up; default: all")

    def to_schedule(self) -> BackupSchedule:
        """Return the schedule in its stored form."""
        return BackupSchedule(self.keep, self.to, self.guests, self.on)


BackupJobs = dict[str, BackupJob]


def _convert(schedules: Mapping[str, BackupSchedule]) -> BackupJobs:
    """An invalid schedule is left out, and therefore never deleted."""
    jobs = {}
    for name, x in sorted(schedules.items()):
        if NAME_PATTERN.fullmatch(name):
            with suppress(ValidationError):
                jobs[name] = BackupJob(on=x.calendar, to=x.place, keep=x.keep, guests=x.guests)
    return jobs


def _select_changed(old: BackupJobs, new: BackupJobs) -> dict[str, BackupSchedule]:
    return {name: job.to_schedule() for name, job in new.items() if old.get(name) != job}


def _read_records(texts: Mapping[str, str]) -> BackupJobs:
    return _convert(schedule.parse_schedules(texts))


def _write_records(transaction: Transaction, texts: Mapping[str, str], new: BackupJobs) -> None:
    old = _read_records(texts)
    for name, changed in _select_changed(old, new).items():
        transaction.require_unchanged(schedule.SCHEDULES[name], texts)
        transaction.write(schedule.SCHEDULES[name], changed)
    for name in old.keys() - new.keys():
        transaction.require_unchanged(schedule.SCHEDULES[name], texts)
        transaction.delete(schedule.SCHEDULES[name])


def _read_units() -> BackupJobs:
    return _convert(schedule.list_local_schedules())


def _write_units(new: BackupJobs) -> None:
    old = _read_units()
    for name, changed in _select_changed(old, new).items():
        run_plan(schedule.plan_install_units(name, changed), undo=True)
    for name in sorted(old.keys() - new.keys()):
        run_plan(schedule.plan_remove_schedule(name), undo=True)


def check_jobs(old: BackupJobs, new: BackupJobs) -> None:
    """Raise SlipwayError if a new or changed job has an invalid time or guest name."""
    for name, changed in _select_changed(old, new).items():
        schedule.check_calendar(changed.calendar)
        schedule.render_units(name, changed, shared=True)


def _check_references(old: BackupJobs, new: BackupJobs, read: SectionReader) -> Iterator[str]:
    for name, changed in _select_changed(old, new).items():
        try:
            check_schedule_references(name, changed, read)
        except SlipwayError as error:
            where = f"{error.where}: " if error.where else ""
            yield f"the job {name} has an invalid target: {where}{error.message}"


SECTION = Section[BackupJobs](
    name="backup-jobs",
    type=dict[JobName, BackupJob],
    default={},
    check=check_jobs,
    check_references=_check_references,
    records=ReleasedRecords(_read_records, _write_records, NodeFiles(_read_units, _write_units)),
)
