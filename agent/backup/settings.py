"""Saves and finds the settings of this node and its cluster, in any kind of backup target."""

from __future__ import annotations

from pathlib import Path

from agent.backup import disaster_recovery, failures
from agent.backup.folders import resolve_backup_target
from agent.backup.model import Retention
from agent.backup.repository import access, settings_backup
from agent.core.cancellation import uninterruptible
from agent.core.errors import SlipwayError
from agent.core.lock import file_lock
from agent.core.obstacle import describe_error_with_remedy
from agent.core.operation import Plan
from agent.core.progress import report_note, warn

# The name of the settings among the failures of guests. No guest can have it.
FAILURE_KEY = "/settings"
# Jobs that come due together would give their backups the same name.
LOCK = Path("/run/slipway-backup-settings.lock")


def can_hold_settings(target: str) -> bool:
    """Return whether the settings, which contain secrets, would be encrypted in a target."""
    return disaster_recovery.CERTIFICATE.exists() or access.is_repository(target)


def save_settings(target: str, retention: Retention, *, required: bool) -> tuple[str, ...]:
    """Save the settings, and return the message of a failure.

    Unless they are `required`, a target that cannot hold them causes only a warning.
    """
    if not (required or can_hold_settings(target)):
        warn(
            f"the settings were not saved, because {target} is not encrypted; back up to a "
            "repository, or run: slipway backup key CERTIFICATE"
        )
        return ()
    try:
        with file_lock(LOCK):
            if access.is_repository(target):
                settings_backup.back_up_settings(access.open_repository(target), retention)
            else:
                place = resolve_backup_target(target)
                with uninterruptible():
                    disaster_recovery.back_up_configuration(place, retention)
    except (SlipwayError, OSError) as error:
        if can_hold_settings(target):
            reason = describe_error_with_remedy(error).what
            failures.record_results(target, (), {FAILURE_KEY: reason})
        return (f"the settings were not saved: {error}",)
    failures.record_results(target, (FAILURE_KEY,), {})
    report_note(f"saved the settings to {target}")
    return ()


def plan_delete_expired_settings(target: str, retention: Retention) -> Plan:
    """Return what `save_settings` would delete. Raises SlipwayError or OSError."""
    if access.is_repository(target) or not can_hold_settings(target):
        return Plan()
    expired = disaster_recovery.list_expiring_archives(resolve_backup_target(target), retention)
    return Plan(commands=tuple(f"# delete the expired settings {path}" for path in expired))


def list_saved_times(target: str) -> list[str]:
    """Return when this node has saved its settings in a target. Raises SlipwayError or OSError."""
    if access.is_repository(target):
        return settings_backup.list_saved_times(access.open_repository(target))
    return disaster_recovery.list_saved_times(resolve_backup_target(target))
