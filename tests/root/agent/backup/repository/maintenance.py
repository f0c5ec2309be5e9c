"""A repository's maintenance window and alerts."""

from __future__ import annotations

import os
from datetime import datetime

from agent.backup import operations
from agent.core.operation import Request
from agent.monitoring.overview.problems.backups import _evaluate_backup_targets
from tests.root.agent.backup.repository.conftest import day, save

VERIFY = ("backup", "verify", "--from", "vault")


def list_alerts():
    status = operations.read_status(Request()).model_dump()
    return [(each.level, each.name) for each in _evaluate_backup_targets("node1", status)]


def open_window():
    hour = datetime.now().hour
    return "--window", f"{(hour - 1) % 24:02}:00-{(hour + 2) % 24:02}:00"


def save_two_guests(folder):
    """Return the pack with the data of mail, and that data."""
    save("vault", "web", day(1))
    save("vault", "mail", day(2), data := os.urandom(1 << 18))
    return max(folder.glob("data/*/*"), key=lambda path: path.stat().st_size), data
