"""Which restore tests are due."""

from datetime import datetime, timedelta

import pytest

from agent.backup.repository.model import Repository
from agent.backup.repository.restore_tests import RestoreTestResult, select_due_vms

SETTINGS = Repository.model_validate({"location": "/a", "password": "b", "test-vms": "web, web"})
NOW = datetime(2026, 1, 20, 10, 5)


def test_a_first_test_waits_for_the_window():
    assert select_due_vms(SETTINGS, {}, NOW) == ["web"]
    assert select_due_vms(SETTINGS, {}, NOW - timedelta(hours=1)) == []


@pytest.mark.parametrize(
    ("days", "error", "is_due"),
    [(6, "", False), (6.8, "", True), (0, "failed", False), (0.8, "failed", True), (-1, "", True)],
)
def test_a_test_is_repeated_weekly_or_after_a_failure_daily(days, error, is_due):
    result = RestoreTestResult(time=int((NOW - timedelta(days=days)).timestamp()), error=error)
    assert bool(select_due_vms(SETTINGS, {"web": result}, NOW)) is is_due
