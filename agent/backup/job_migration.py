"""Moves backup jobs from the formats of `schedule_formats` into the configuration.

A member with 0.4.0 reads and writes only the records `schedule-NAME`. They therefore stay in force
until a job is changed at a time when no member has that release, or can roll back to it.
"""

from __future__ import annotations

from collections.abc import Mapping

from agent.backup import schedule
from agent.backup.job_model import BackupJobs
from agent.backup.schedule_formats import (
    format_record,
    is_cluster_service,
    parse_records,
    parse_units,
)
from agent.cluster.store.records import Transaction
from agent.cluster.store.registry import BACKUP_JOBS_MIGRATED, BACKUP_SCHEDULES
from agent.runtime.dispatch.operations import JOBS_IN_CONFIGURATION, have_all_members


def merge_records(stored: BackupJobs, texts: Mapping[str, str]) -> BackupJobs:
    """Return a cluster's jobs. The section adds what their records cannot express."""
    if BACKUP_JOBS_MIGRATED.exists(texts):
        return stored
    jobs = {name: job for name, job in stored.items() if job.nodes}
    for name, job in parse_records(texts).items():
        own = stored.get(name)
        jobs[name] = own if own and format_record(own) == format_record(job) else job
    return dict(sorted(jobs.items()))


def update_records(transaction: Transaction, texts: Mapping[str, str], jobs: BackupJobs) -> None:
    """Make the records match the jobs, or delete them if no member needs them any more."""
    if BACKUP_JOBS_MIGRATED.exists(texts):
        return
    old = {name: format_record(job) for name, job in parse_records(texts).items()}
    new = {name: format_record(job) for name, job in jobs.items() if not job.nodes}
    if have_all_members(JOBS_IN_CONFIGURATION):
        transaction.write(BACKUP_JOBS_MIGRATED, "1")
        new = {}
    for name in old.keys() | new.keys():
        if old.get(name) != new.get(name):
            transaction.require_unchanged(BACKUP_SCHEDULES[name], texts)
            if name in new:
                transaction.write(BACKUP_SCHEDULES[name], new[name])
            else:
                transaction.delete(BACKUP_SCHEDULES[name])


def read_standalone_units() -> BackupJobs:
    """Return the jobs that are stored only in this node's units."""
    services = schedule.read_services().items()
    return {
        name: job
        for name, service in services
        if not is_cluster_service(service)
        and (job := parse_units(name, service, schedule.read_timer(name)))
    }


def select_installed(jobs: BackupJobs) -> BackupJobs:
    """Return the jobs that have units. 0.4.0 deleted a job without updating the section."""
    return {name: job for name, job in jobs.items() if schedule.read_timer(name)}
