"""The audit log as 0.2.0 published it, which recorded command lines instead of operations."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from agent.core import event_log
from agent.core.caller import LOGIN_UID, read_login_user
from agent.core.urls import mask_credentials

QUERY_WORDS = frozenset(
    ("events", "kit", "list", "overview", "problems", "processor", "show", "status", "test")
)
DRY_RUN_OPTIONS = frozenset(("--dry-run", "--explain"))


def note_command(
    words: Sequence[str], folder: Path = event_log.FOLDER, login: Path = LOGIN_UID
) -> None:
    """Record a user's successful command, unless it is a query or a dry run."""
    who = read_login_user(login)
    if who and QUERY_WORDS.isdisjoint(words[:2]) and DRY_RUN_OPTIONS.isdisjoint(words):
        what = " ".join(("slipway", *(words[:1] if list(words[:1]) == ["join"] else words)))
        event = event_log.Event(time=time.time(), kind="done", what=mask_credentials(what), who=who)
        with suppress(OSError):
            event_log.append_event(event, folder)
