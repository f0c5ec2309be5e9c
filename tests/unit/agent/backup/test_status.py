"""Whether every guest has a fresh backup, by its schedules."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from agent.backup import status
from agent.backup.job_model import BackupJob
from agent.backup.model import Backup, make_backup_name
from agent.ownership.identity import GuestId

NOW = datetime(2026, 3, 1, 12, tzinfo=UTC)
DAY = 86400.0


def made(guest: str, days: float) -> Backup:
    return Backup("vm", guest, make_backup_name(NOW - timedelta(days=days)), Path("/b"))


@pytest.mark.parametrize(
    ("days", "age", "late"),
    [(0.5, 43200, False), (1.9, 164160, False), (2.1, 181440, True), (3.1, 267840, True)],
)
def test_a_guest_may_miss_one_turn(days: float, age: int, late: bool) -> None:
    known = {"nightly": BackupJob(on="daily", to="nas")}
    found = {"nas": (made("web", 9), made("web", days), made("mail", 0))}
    (row,) = status.build_status_rows(
        [GuestId("vm-web")], known, found, {}, {"nightly": DAY}, NOW, {}
    )
    assert (row.guest, row.kind, row.schedules) == ("web", "machine", ("nightly",))
    assert (row.age, row.late, row.very_late) == (age, late, days > 3)


def test_guests_that_nobody_backs_up_are_told() -> None:
    known = {"mail": BackupJob(on="daily", to="nas", guests=("mail",))}
    own = [GuestId("vm-web"), GuestId("container-mail")]
    errors = {"nas": "the storage is not mounted"}
    mail, web = status.build_status_rows(own, known, {}, errors, {"mail": DAY}, NOW, {})
    assert web.schedules == () and not web.late
    assert (
        mail.late
        and not mail.very_late
        and mail.age is None
        and mail.error == "the storage is not mounted"
    )


def test_the_longest_pause_of_a_week_counts() -> None:
    assert status.find_longest_interval("daily") == DAY
    assert status.find_longest_interval("Mon..Fri 22:30") == 3 * DAY


def test_late_is_who_has_missed_more_than_a_turn_and_no_backup_is_of_tomorrow() -> None:
    known = {"nightly": BackupJob(on="daily", to="nas")}
    found = {"nas": (made("db", -1), made("mail", 3), made("web", 2))}
    own = [GuestId(f"vm-{name}") for name in ("db", "mail", "web")]
    rows = status.build_status_rows(own, known, found, {}, {"nightly": DAY}, NOW, {})
    assert [(row.age / DAY, row.late, row.very_late) for row in rows] == [
        (0, False, False),
        (3, True, False),
        (2, False, False),
    ]


def test_ages_are_those_in_the_places_of_the_schedules(tmp_path: Path, monkeypatch) -> None:
    (tmp_path / "vm/web" / make_backup_name(datetime.now(UTC) - timedelta(days=9))).mkdir(
        parents=True
    )
    known = {
        "a": BackupJob(on="daily", to=str(tmp_path)),
        "b": BackupJob(on="weekly", to="/gone"),
    }
    monkeypatch.setattr(status.executor, "list_kinds_to_back_up", lambda: [("vm", "web")])
    monkeypatch.setattr(status, "list_own_jobs", lambda: known)
    (row,) = status.read_backup_status().guests
    assert (row.age // DAY, row.very_late) == (9, True)
    assert row.error == "/gone: the backup directory does not exist"


def test_a_schedule_that_does_not_come_again_has_nobody_late() -> None:
    assert status.find_longest_interval("2099-01-01") == float("inf")
