"""A guest's backup schedules and restore tests in its life cycle."""

from __future__ import annotations

from typing import Any

from agent.backup.job_model import BackupJob, BackupJobs
from agent.backup.model import DEFAULT_RETENTION
from agent.backup.repository.model import Repositories
from agent.backup.repository.section import SECTION as REPOSITORIES
from agent.backup.section import SECTION, read_jobs
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import change_section, read_section
from agent.core.progress import report_note
from agent.ownership.handler import Handler
from agent.ownership.identity import GuestId


def _read_jobs(guest: GuestId, cluster: ClusterSnapshot) -> dict[str, Any] | None:
    """A schedule ends with its last guest, so its settings are kept too."""
    jobs = read_jobs(cluster).items()
    return {x: y.model_dump(exclude={"guests"}) for x, y in jobs if guest.name in y.guests} or None


def _join_jobs(guest: GuestId, saved: dict[str, Any]) -> None:
    def edit(jobs: BackupJobs) -> BackupJobs:
        for name, values in saved.items():
            # Without `nodes`, the values are from a format in which 7 stands for the default.
            is_default = "nodes" not in values and values["keep"] == DEFAULT_RETENTION
            own = {"guests": (guest.name,), "keep": None if is_default else values["keep"]}
            job = jobs.get(name) or BackupJob(**values | own)
            # Without guests, a schedule covers all.
            guests = job.guests and tuple(dict.fromkeys((*job.guests, guest.name)))
            jobs[name] = job.model_copy(update={"guests": guests})
        return jobs

    change_section(SECTION, edit, summary=f"add {guest.name} to its backup schedules")


def _leave_jobs(guest: GuestId) -> None:
    def edit(jobs: BackupJobs) -> BackupJobs:
        return {
            name: job.model_copy(update={"guests": _without(job.guests, guest)})
            for name, job in jobs.items()
            if set(job.guests) != {guest.name}
        }

    before = read_jobs()
    change_section(SECTION, edit, summary=f"remove {guest.name} from the backup schedules")
    for name in sorted(before.keys() - edit(before).keys()):
        report_note(f"The backup schedule {name} had no other guest, and is removed.")


def _read_tests(guest: GuestId, cluster: ClusterSnapshot) -> list[str] | None:
    repositories = read_section(REPOSITORIES, cluster).items()
    return sorted(x for x, y in repositories if guest.name in y.test_vms) or None


def _set_tests(guest: GuestId, *, added: list[str]) -> None:
    """Without repositories to add the guest to, remove it from all."""

    def edit(repositories: Repositories) -> Repositories:
        for name, each in repositories.items():
            if not added or (name in added and guest.name not in each.test_vms):
                names = (*each.test_vms, guest.name) if added else _without(each.test_vms, guest)
                repositories[name] = each.model_copy(update={"test_vms": names})
        return repositories

    change_section(REPOSITORIES, edit, summary=f"change the restore tests of {guest.name}")


def _without(names: tuple[str, ...], guest: GuestId) -> tuple[str, ...]:
    return tuple(name for name in names if name != guest.name)


HANDLERS = (
    Handler(
        "backup-jobs",
        "backup schedules",
        (SECTION.name,),
        _read_jobs,
        _join_jobs,
        _leave_jobs,
        protects=True,
    ),
    Handler(
        "restore-tests",
        "restore tests",
        (REPOSITORIES.name,),
        _read_tests,
        lambda guest, names: _set_tests(guest, added=names),
        lambda guest: _set_tests(guest, added=[]),
        protects=True,
    ),
)
