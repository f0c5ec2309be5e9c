"""The results of a repository's scheduled restore tests, and which tests are due.

They have their own record, because a test can end on any member, even during the maintenance.
"""

from __future__ import annotations

import time
from datetime import datetime

from agent.backup.repository.maintenance import find_window_start
from agent.backup.repository.model import Repository
from agent.cluster.store import registry
from agent.configuration.store import read_snapshot
from agent.core.model import LenientModel

MAX_ERROR_CHARACTERS = 200


class RestoreTestResult(LenientModel):
    """When a VM's last test has ended, as a Unix timestamp, and why it has failed."""

    time: int
    error: str = ""


class _Results(LenientModel):
    schema_version: int = 1
    vms: dict[str, RestoreTestResult] = {}


RESULTS = registry.RESTORE_TESTS.with_codec(_Results.model_validate_json, _Results.model_dump_json)


def read_results(name: str, settings: Repository) -> dict[str, RestoreTestResult]:
    """Return the results of the VMs that the repository still tests. Raises SlipwayError."""
    stored = RESULTS[name].read(read_snapshot().texts) or _Results()
    return {vm: result for vm, result in stored.vms.items() if vm in settings.test_vms}


def record_result(name: str, settings: Repository, vm: str, error: str) -> None:
    """Record a test of a VM's newest backup, if it has scheduled tests. Raises SlipwayError."""
    if vm in settings.test_vms:
        result = RestoreTestResult(time=int(time.time()), error=error[:MAX_ERROR_CHARACTERS])
        results = _Results(vms=read_results(name, settings) | {vm: result})
        RESULTS[name].write(read_snapshot().store, results)


def delete_results(name: str) -> None:
    """Delete a repository's results. Raises SlipwayError."""
    RESULTS[name].delete(read_snapshot().store)


def select_due_vms(
    settings: Repository, results: dict[str, RestoreTestResult], now: datetime
) -> list[str]:
    """Return the VMs to test at `now`, a local time. A failed test is repeated the next day."""
    if (opened := find_window_start(settings.window, now)) is None:
        return []

    def is_recent(result: RestoreTestResult) -> bool:
        earlier_days = 0 if result.error else settings.test_days - 1
        return opened - earlier_days * 86400 <= result.time <= now.timestamp()

    return [vm for vm in settings.test_vms if vm not in results or not is_recent(results[vm])]
