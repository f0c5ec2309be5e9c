"""The section `backup-jobs` of the cluster's configuration."""

from __future__ import annotations

from agent.backup import job_migration, schedule
from agent.backup.job_model import BackupJob, BackupJobs, JobName
from agent.backup.job_references import check_job_references
from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import FeatureRecords, Section, read_local_section, read_section
from agent.configuration.store import decode_section, read_local_origin, read_local_snapshot
from agent.ownership.keys import check_name


def check_jobs(old: BackupJobs, new: BackupJobs) -> None:
    """Raise SlipwayError if a new or changed job has an invalid time or guest name."""
    for name, job in new.items():
        if job != old.get(name):
            schedule.check_calendar(job.on)
            for guest in job.guests:
                check_name(guest)


def take_over_jobs(jobs: BackupJobs, node: str) -> BackupJobs:
    """Add the jobs that this node has had for itself. In a cluster, they stay on this node."""
    own = read_local_snapshot()
    origin, in_units = read_local_origin(SECTION, own), job_migration.read_standalone_units()
    if not own.cluster:
        # Until the first take-over, only the units tell which jobs exist.
        return (jobs if origin is not None else job_migration.select_installed(jobs)) | in_units
    before_join = read_local_section(SECTION) if origin == "" else {}
    nodes = () if own.cluster.is_founder and origin == "" else (node,)
    jobs = dict(jobs)
    for name, job in (before_join | in_units).items():
        limited = job.model_copy(update={"nodes": job.nodes or nodes})
        if jobs.get(name) != job and jobs.setdefault(name, limited) != limited:
            jobs.setdefault(f"{name[:20]}-{node.lower()[:20]}", limited)
    return jobs


def read_jobs(cluster: ClusterSnapshot | None = None) -> BackupJobs:
    """Return all jobs, also before this node's own are taken over. Raises SlipwayError."""
    return _with_own_jobs(read_section(SECTION, cluster))


def list_own_jobs() -> BackupJobs:
    """Return the jobs that this node runs, without waiting for Pacemaker. Raises SlipwayError."""
    jobs, node = _with_own_jobs(read_local_section(SECTION)), local_node_name()
    return {name: job for name, job in jobs.items() if job.runs_on(node)}


def _with_own_jobs(jobs: BackupJobs) -> BackupJobs:
    is_pending = read_local_snapshot().needs_take_over(SECTION)
    return take_over_jobs(jobs, local_node_name()) if is_pending else jobs


SECTION: Section[BackupJobs] = Section(
    name="backup-jobs",
    type=dict[JobName, BackupJob],
    default={},
    apply=schedule.apply_jobs,
    check=check_jobs,
    check_references=check_job_references,
    take_over=take_over_jobs,
    records=FeatureRecords(
        lambda texts: job_migration.merge_records(decode_section(SECTION, texts), texts),
        job_migration.update_records,
    ),
    version=2,
    has_own_settings=lambda: bool(job_migration.read_standalone_units()),
)
