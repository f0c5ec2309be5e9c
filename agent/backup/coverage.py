"""What the status of the guests lacks: who needs no backup, and whether the settings are saved."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime

from agent.access.references import read_definition
from agent.access.scopes import ListScope, Visibility
from agent.backup import executor, failures, settings, status
from agent.backup.job_model import BackupJob
from agent.backup.section import list_own_jobs
from agent.core.caller import Role
from agent.core.errors import SlipwayError
from agent.core.model import LenientModel
from agent.core.obstacle import describe_error_with_remedy
from agent.core.operation import Request, operation
from agent.guest_model.container import ContainerConfig
from agent.guest_model.metadata import read_metadata
from agent.guest_model.vm import Vm
from agent.ownership.keys import make_guest_key, parse_guest_key


class SettingsStatus(LenientModel):
    """This node's backups of the settings in the target of one job.

    Attributes:
        possible: The target can hold them.
        age: The age of the newest in seconds; null if there is none.
        late: There is none, or the job has missed two runs.
        failure: Why the last backup of them failed.
        error: Why the target could not be read.
    """

    job: str
    target: str
    possible: bool
    age: int | None
    late: bool
    failure: str = ""
    error: str = ""


class Coverage(LenientModel):
    """`optional` has the keys of this node's guests that are in no job, and need none."""

    optional: tuple[str, ...] = ()
    settings: tuple[SettingsStatus, ...] = ()


def _keep_own(found: Coverage, visible: Visibility) -> Coverage:
    return Coverage(optional=tuple(filter(visible.has_key, found.optional)))


@operation("backup.coverage", role=Role.VIEWER, changes=False, scope=ListScope(_keep_own))
def read_coverage(_request: Request) -> Coverage:
    """Return this node's guests that need no backup, and the state of its saved settings."""
    jobs = list_own_jobs()
    uncovered = (
        make_guest_key(kind, name)
        for kind, name in executor.list_kinds_to_back_up()
        if all(job.guests and name not in job.guests for job in jobs.values())
    )
    return Coverage(
        optional=tuple(sorted(filter(_is_backup_optional, uncovered))),
        settings=_read_settings_status(jobs),
    )


def _is_backup_optional(key: str) -> bool:
    """A guest whose definition cannot be read needs a backup."""
    try:
        text = read_definition(key) or ""
        found = read_metadata(
            Vm(text) if parse_guest_key(key)[0] == "vm" else ContainerConfig(text)
        )
    except (SlipwayError, OSError):
        return False
    return found.backup_optional or found.template


def _read_settings_status(jobs: Mapping[str, BackupJob]) -> tuple[SettingsStatus, ...]:
    ages: dict[str, int | None] = {}
    errors: dict[str, str] = {}
    for target in {job.to for job in jobs.values()}:
        try:
            times = settings.list_saved_times(target)
        except (SlipwayError, OSError) as error:
            times, errors[target] = [], describe_error_with_remedy(error).what
        ages[target] = min((status.measure_age(x, datetime.now(UTC)) for x in times), default=None)
    failed = failures.load()
    return tuple(
        SettingsStatus(
            job=name,
            target=job.to,
            possible=settings.can_hold_settings(job.to),
            age=(age := ages[job.to]),
            late=age is None or age > status.LATE_INTERVALS * status.find_longest_interval(job.on),
            failure=failed.get(job.to, {}).get(settings.FAILURE_KEY, ""),
            error=errors.get(job.to, ""),
        )
        for name, job in sorted(jobs.items())
    )
