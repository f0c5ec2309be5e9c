"""Saves and finds the settings of this node and its cluster, in any kind of backup target."""

from __future__ import annotations

from agent.backup import disaster_recovery, failures
from agent.backup.folders import resolve_backup_target
from agent.backup.model import Retention
from agent.backup.repository import access, settings_backup
from agent.core.cancellation import uninterruptible
from agent.core.errors import SlipwayError
from agent.core.obstacle import describe_error_with_remedy
from agent.core.progress import report_note, warn

# The name of the settings among the failures of guests. No guest can have it.
FAILURE_KEY = "/settings"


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
        if access.is_repository(target):
            settings_backup.back_up_settings(access.open_repository(target), retention)
        else:
            with uninterruptible():
                disaster_recovery.back_up_configuration(resolve_backup_target(target), retention)
    except (SlipwayError, OSError) as error:
        if can_hold_settings(target):
            reason = describe_error_with_remedy(error).what
            failures.record_results(target, (), {FAILURE_KEY: reason})
        return (f"the settings were not saved: {error}",)
    failures.record_results(target, (FAILURE_KEY,), {})
    report_note(f"saved the settings to {target}")
    return ()


def list_saved_times(target: str) -> list[str]:
    """Return when this node has saved its settings in a target. Raises SlipwayError or OSError."""
    if access.is_repository(target):
        return settings_backup.list_saved_times(access.open_repository(target))
    return disaster_recovery.list_saved_times(resolve_backup_target(target))
