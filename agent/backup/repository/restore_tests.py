"""The results of a repository's restore tests, and which scheduled tests are due.

They have their own records, because a test can end on any member, even during the maintenance.
`SCHEDULED` drives the schedule and the alerts. The previous release writes it too, and drops every
guest without scheduled tests from it, so `LAST` has the last test of any kind.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime

from agent.backup.repository.maintenance import find_window_start
from agent.backup.repository.model import Repository
from agent.cluster.store import registry
from agent.cluster.store.records import Record
from agent.configuration.store import read_snapshot
from agent.core.model import LenientModel

MAX_TEXT_CHARACTERS = 200
# A repository has at most as many guests with scheduled tests.
MAX_RESULTS = 100


class RestoreTestResult(LenientModel):
    """The outcome of a restore test.

    Attributes:
        time: When it ended, as a Unix timestamp.
        error: Why it failed.
        backup: The time of the tested backup; "" if it is unknown.
    """

    time: int
    error: str = ""
    backup: str = ""


class _Results(LenientModel):
    schema_version: int = 1
    vms: dict[str, RestoreTestResult] = {}


_CODEC = _Results.model_validate_json, _Results.model_dump_json
SCHEDULED = registry.RESTORE_TESTS.with_codec(*_CODEC)
LAST = registry.LAST_RESTORE_TESTS.with_codec(*_CODEC)
ResultsByGuest = dict[str, RestoreTestResult]


def read_results(name: str, settings: Repository) -> tuple[ResultsByGuest, ResultsByGuest]:
    """Return each guest's last result, and those that count for the scheduled tests.

    Raises SlipwayError.
    """
    texts = read_snapshot().texts
    last, stored = ((each[name].read(texts) or _Results()).vms for each in (LAST, SCHEDULED))
    scheduled = {guest: each for guest, each in stored.items() if guest in settings.test_vms}
    newer = {x: each for x, each in scheduled.items() if x not in last or each.time > last[x].time}
    return dict(sorted((last | newer).items())), scheduled


def record_result(name: str, guest: str, result: RestoreTestResult, *, is_scheduled: bool) -> None:
    """Record a test. With `is_scheduled`, it counts as a scheduled one. Raises SlipwayError."""
    short = result.model_copy(update={"error": result.error[:MAX_TEXT_CHARACTERS]})
    if is_scheduled:
        _add_result(SCHEDULED[name], guest, short)
    _add_result(LAST[name], guest[:MAX_TEXT_CHARACTERS], short)


def _add_result(record: Record[_Results], guest: str, result: RestoreTestResult) -> None:
    def add(old: _Results | None) -> _Results:
        others = [each for each in (old or _Results()).vms.items() if each[0] != guest]
        others.sort(key=lambda each: each[1].time)
        return _Results(vms=dict([*others, (guest, result)][-MAX_RESULTS:]))

    record.update(read_snapshot().store, add)


def delete_results(name: str) -> None:
    """Delete a repository's results. Raises SlipwayError."""
    store = read_snapshot().store
    for each in (SCHEDULED, LAST):
        each[name].delete(store)


def select_due_vms(
    settings: Repository, results: Mapping[str, RestoreTestResult], now: datetime
) -> list[str]:
    """Return the VMs to test at `now`, a local time. A failed test is repeated the next day."""
    if (opened := find_window_start(settings.window, now)) is None:
        return []

    def is_recent(result: RestoreTestResult) -> bool:
        earlier_days = 0 if result.error else settings.test_days - 1
        return opened - earlier_days * 86400 <= result.time <= now.timestamp()

    return [vm for vm in settings.test_vms if vm not in results or not is_recent(results[vm])]
