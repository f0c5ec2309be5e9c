"""A job's result is the worst of its guests, and never good while something is unknown."""

import pytest

from agent.backup.job_model import BackupJob
from agent.backup.job_operations import ListedSchedule
from agent.backup.job_results import summarize_job
from agent.backup.status import GuestBackupStatus

JOB = ListedSchedule("nightly", BackupJob(on="daily", to="nas", guests=("web", "db")), 0)
WEB = GuestBackupStatus(guest="web", kind="machine", schedules=("nightly",), age=60, late=False)


@pytest.mark.parametrize(
    ("db", "silent", "result", "problems"),
    [
        ({"age": 90}, {}, "ok", {}),
        ({"failure": "full"}, {}, "failed", {"db": "full"}),
        ({"age": None, "late": True}, {}, "late", {"db": "no backup"}),
        (None, {}, "late", {"db": "not found"}),
        (None, {"node node2": "down"}, "unknown", {"node node2": "down"}),
    ],
)
def test_the_result(db, silent, result, problems):
    rows = [WEB, WEB.model_copy(update={"guest": "db"} | db)] if db else [WEB]
    found = summarize_job(JOB, rows, silent, 1000)
    assert (found.result, found.problems, found.last_backup) == (result, problems, 940)
