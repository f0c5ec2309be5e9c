"""The last result of each backup job, from the backups that exist in its target.

Jobs that back up a guest to the same target therefore share its result.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Literal

from agent.backup.job_model import BackupJob
from agent.backup.job_operations import ListedSchedule, list_schedules
from agent.backup.section import list_own_jobs
from agent.backup.status import GuestBackupStatus, read_status_rows
from agent.cluster.pacemaker import corosync_conf
from agent.core.caller import Role
from agent.core.errors import SlipwayError
from agent.core.operation import Request, operation
from agent.runtime.dispatch.router import call_in_parallel

Result = Literal["ok", "failed", "late", "no backup", "unknown"]


class JobStatus(BackupJob):
    """A job with its result. Times are seconds since 1970, or 0.

    Attributes:
        problems: What is wrong, by guest or node.
    """

    name: str
    next_run: int
    last_backup: int
    result: Result
    problems: dict[str, str]


@operation("backup.job.local", role=Role.VIEWER, changes=False)
def read_local_results(_request: Request) -> dict[str, list[GuestBackupStatus]]:
    """Return the status of this node's guests in each job."""
    return {
        name: [row for row in read_status_rows({name: job}) if row.schedules]
        for name, job in list_own_jobs().items()
    }


@operation("backup.job.list", role=Role.VIEWER, changes=False)
def list_jobs(request: Request) -> tuple[JobStatus, ...]:
    """List the jobs with their results on all members."""
    jobs, nodes = list_schedules(request), corosync_conf.list_node_names() or ("",)
    reports, silent = [], {}
    for node, answer in call_in_parallel(read_local_results, request, nodes).items():
        try:
            reports.append(answer.result())
        except SlipwayError as error:
            silent[f"node {node}"] = error.message
    return tuple(
        summarize_job(
            job, [x for own in reports for x in own.get(job.name, ())], silent, time.time()
        )
        for job in jobs
    )


def summarize_job(
    job: ListedSchedule, rows: Sequence[GuestBackupStatus], silent: Mapping[str, str], now: float
) -> JobStatus:
    """Return the worst result of a job's guests. `silent` has the nodes without a report."""
    failed = {x.guest: x.failure or x.error for x in rows if x.failure or x.error}
    late = {x.guest: "no backup" if x.age is None else "late" for x in rows if x.late}
    if not silent:
        late |= dict.fromkeys(sorted({*job.job.guests} - {x.guest for x in rows}), "not found")
    ages = [x.age for x in rows if x.age is not None]
    causes: dict[Result, object] = {
        "failed": failed,
        "unknown": silent,
        "no backup": not ages,
        "late": late,
    }
    return JobStatus(
        **job.job.model_dump(),
        name=job.name,
        next_run=job.next_run,
        last_backup=int(now) - min(ages) if ages else 0,
        result=next((result for result, cause in causes.items() if cause), "ok"),
        problems={**late, **failed, **silent},
    )
