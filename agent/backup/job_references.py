"""Checks the names in a backup schedule, for its command and for the configuration alike."""

from __future__ import annotations

from contextlib import suppress

from agent.backup import local_guests
from agent.backup.folders import resolve_backup_target
from agent.backup.repository.section import SECTION as REPOSITORIES
from agent.backup.schedule import BackupSchedule
from agent.configuration.model import SectionReader
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import warn
from agent.storage.management.section import SECTION as STORAGES


def check_schedule_references(name: str, schedule: BackupSchedule, read: SectionReader) -> None:
    """Raise SlipwayError for a target that does not exist or cannot hold backups.

    A guest or a directory may be created later, and a target may be down for a while, so those
    are warnings.
    """
    try:
        _check_target(schedule.place, read)
    except SlipwayError as error:
        # The same change may add the storage.
        is_configured = any(key.partition("@")[0] == schedule.place for key in read(STORAGES))
        is_named = not (is_configured or schedule.place.startswith("/"))
        if error.code is ErrorCode.INVALID or (error.code is ErrorCode.NOT_FOUND and is_named):
            raise
        if not is_configured or error.code is ErrorCode.UNAVAILABLE:
            warn(f"the schedule {name} fails while its target is unavailable: {error}")
    with suppress(SlipwayError):
        known = local_guests.list_used_names() if schedule.guests else {}
        for guest in (each for each in schedule.guests if each not in known):
            warn(f"there is no guest {guest} yet, so the schedule {name} does not back it up")


def _check_target(target: str, read: SectionReader) -> None:
    repository = read(REPOSITORIES).get(target)
    if repository is None:
        resolve_backup_target(target)
    elif repository.read_only:
        raise SlipwayError(f"the repository {target} is read-only", code=ErrorCode.INVALID)
