"""Which backups retention keeps and a copy gets, and when the maintenance is due."""

import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from agent.backup.model import TIME_FORMAT
from agent.backup.repository.maintenance import is_due
from agent.backup.repository.model import RETENTION_KEYS, Repository
from agent.backup.repository.retention import select_expired, select_uncopied
from agent.backup.repository.snapshots import Snapshot
from agent.backup.repository.state import RepositoryState

# A Wednesday.
NOW = datetime(2026, 3, 18, 12, tzinfo=UTC)


def make(days, *tags, group="vm/web/1", complete=True):
    name = (NOW - timedelta(days=days)).strftime(TIME_FORMAT)
    return Snapshot(f"{group} {days} {complete}", group, name, dict.fromkeys(tags, ""), complete)


def keep(**counts):
    return Repository(location="/srv/vault", password="x").model_copy(update=counts)


def make_for_job(days, job, count=None):
    own = {"keep": str(count), "repository": "vault"} if count else {}
    return replace(make(days), tags={"job": job, **own})


def list_kept(snapshots, settings, name="vault", **counts):
    expired = select_expired(snapshots, name, settings, counts)
    return [each for each in snapshots if each not in expired]


@pytest.mark.parametrize(
    ("counts", "dates"),
    [
        ({"keep_last": 2}, "260318 260317"),
        ({"keep_weekly": 3}, "260318 260315 260308"),
        ({"keep_last": 1, "keep_daily": 2}, "260318 260317 260316"),
        (
            {"keep_daily": 4, "keep_weekly": 1, "keep_monthly": 2, "keep_yearly": 5},
            "260318 260317 260316 260315 260308 260228 260131 251231 241231",
        ),
    ],
)
def test_each_count_adds_periods_before_those_already_kept(counts, dates):
    kept = list_kept([make(days) for days in range(500)], keep(**counts))
    assert [each.time[2:8] for each in kept] == dates.split()


def test_days_are_local(monkeypatch):
    snapshots = [make(0), make(0.25)]
    assert len(list_kept(snapshots, keep(keep_daily=2))) == 1
    with monkeypatch.context() as patched:
        patched.setenv("TZ", "WEST+8")
        time.tzset()
        kept = list_kept(snapshots, keep(keep_daily=2))
    time.tzset()
    assert kept == snapshots


@given(
    st.sets(st.integers(0, 900), min_size=1),
    st.sets(st.integers(0, 900)),
    st.fixed_dictionaries(dict.fromkeys(RETENTION_KEYS, st.integers(0, 3))),
)
def test_nothing_displaces_a_good_backup(ages, others, counts):
    good, settings = [make(days) for days in sorted(ages)], keep(**counts)
    failed = [make(days, complete=False) for days in others]
    protected = [make(days + 0.1, "protected") for days in others]
    namesakes = [make(days, group="vm/web/2") for days in others]
    kept = list_kept(good, settings)
    assert kept[0] == good[0] and list_kept(kept, settings) == kept
    expected = [*kept, *protected, *list_kept(namesakes, settings)]
    assert list_kept([*good, *failed, *protected, *namesakes], settings) == expected
    assert settings.has_retention or kept == good


def test_names_that_follow_a_clock_in_the_future_keep_their_days():
    saved = [replace(make(-400 + n / 86400), clock=make(n).time) for n in range(5)]
    assert list_kept(saved, keep(keep_daily=4)) == saved[:4]


def test_a_container_does_not_displace_its_namesake_in_another_pool():
    group = "container/mail/1"
    saved = [replace(make(n, group=group), tags={"pool": x}) for n, x in enumerate("aab")]
    assert list_kept(saved, keep(keep_last=1)) == [saved[0], saved[2]]


def test_the_repositorys_counts_apply_to_each_job_separately_and_to_no_manual_backup():
    saved = [*(make_for_job(n, job) for n, job in enumerate(["a", "", "a", "b", ""])), make(5)]
    assert list_kept(saved, keep(keep_last=1)) == [saved[n] for n in (0, 1, 3, 4, 5)]


@pytest.mark.parametrize(
    ("name", "counts", "kept"),
    [
        ("vault", {"a": 3}, 3),
        ("vault", {}, 3),
        ("vault", {"a": 4}, 4),
        ("vault", {"a": 2}, 3),
        ("offsite", {}, 1),
    ],
    ids=["unchanged", "deleted", "raised", "lowered", "copied"],
)
def test_a_jobs_own_count_replaces_the_repositorys(name, counts, kept):
    saved = [make_for_job(days, "a", 3) for days in range(5)]
    assert list_kept(saved, keep(keep_last=1), name, **counts) == saved[:kept]


def test_a_copy_gets_only_what_it_lacks_and_would_keep():
    source = [make(0, complete=False), make(1), make(2), make(3), make(4, "protected")]
    assert select_uncopied(source, [make(2)], "offsite", keep(keep_last=2)) == [
        source[1],
        source[4],
    ]


@pytest.mark.parametrize(
    ("window", "hour", "hours_ago", "error", "due"),
    [
        ("10:00-16:00", 9, 23, "", False),
        ("10:00-16:00", 10, 24, "", True),
        ("10:00-16:00", 11, 1, "", False),
        ("10:00-16:00", 11, 1, "it failed", True),
        ("10:00-16:00", 16, 1, "it failed", False),
        ("10:00-16:00", 11, -500, "", True),
        ("22:00-04:00", 1, 3, "", False),
        ("22:00-04:00", 1, 24, "", True),
    ],
)
def test_the_maintenance_succeeds_once_in_each_window(window, hour, hours_ago, error, due):
    now = datetime.fromisoformat(f"2026-03-18 {hour:02}:05")
    state = RepositoryState(maintained=int(now.timestamp()) - hours_ago * 3600, error=error)
    assert is_due(window, state, now) is due


def test_a_maintenance_that_no_longer_runs_is_a_failure():
    state = RepositoryState(maintained=1)
    assert not state.describe_failure(86400) and not RepositoryState().describe_failure(1e9)
    assert "8 days ago" in state.describe_failure(8.5 * 86400)
