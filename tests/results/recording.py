"""The pytest plugin that records each long test's result as soon as the test has ended."""

import re
from collections import defaultdict
from datetime import UTC, datetime

from agent.core.process import run
from tests.results.store import (
    FAILED,
    PASSED,
    RESULTS,
    SKIPPED,
    Result,
    read_results,
    write_results,
)

LONG = "matrix"


def read_commit(top):
    git = ["git", "--no-optional-locks", "-c", "safe.directory=*"]
    head = run([*git, "rev-parse", "--short=8", "HEAD"], cwd=top, check=False).stdout.strip()
    changes = run([*git, "status", "--porcelain", f":!{RESULTS}"], cwd=top, check=False).stdout
    return f"{head}+" if changes else head


def judge(reports):
    """Return the outcome of a test's setup, call and teardown, and the reason for a skip."""
    if any(each.failed or hasattr(each, "wasxfail") for each in reports):
        return FAILED, ""
    for report in reports:
        if report.skipped:
            return SKIPPED, " ".join(report.longrepr[2].removeprefix("Skipped: ").split())
    return PASSED, ""


class Recorder:
    def __init__(self, top):
        self.top, self.commit, self.reports = top, read_commit(top), defaultdict(list)

    def pytest_runtest_logreport(self, report):
        if LONG not in report.keywords:
            return
        # xdist appends the test's group.
        test = re.sub(r"@[^\]]*$", "", report.nodeid)
        reports = self.reports[test]
        reports.append(report)
        if report.failed or report.when == "teardown":
            self.record(test, *judge(reports), round(sum(each.duration for each in reports)))

    def record(self, test, outcome, reason, seconds):
        result = Result(test, outcome, reason, self.commit, f"{datetime.now(UTC):%FT%RZ}", seconds)
        write_results(self.top, read_results(self.top) | {test: result})


def pytest_sessionstart(session):
    config = session.config
    if not (hasattr(config, "workerinput") or config.option.setuponly):
        config.pluginmanager.register(Recorder(config.rootpath))
