"""Runs the long tests that have never passed, or passed longest ago: ./build.sh test --stale

The tests of a module are often steps on the same nodes, so they run as one batch. Each batch has
its own process, so that no other batch's nodes compete with it.
"""

import argparse
import io
import math
import subprocess
import sys
import time
from collections import defaultdict
from contextlib import redirect_stdout
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests.results.recording import LONG, Recorder
from tests.results.store import FAILED, NOT_RUN, PASSED, Result, read_results, write_results

EVERY_TEST = ("-m", f"{LONG} or not {LONG}")
# The guess for a batch with a test that has not passed, unless it has already taken longer, or its
# marker says more: matrix(minutes=N).
UNKNOWN_SECONDS = 600


@dataclass
class Batch:
    """`tests` includes the short ones, which may be steps before the `long` ones."""

    tests: list[str] = field(default_factory=list)
    long: list[str] = field(default_factory=list)
    guess: int = UNKNOWN_SECONDS

    def rank(self, results):
        """Tests that have never run come first, then failed ones, then the oldest."""
        own = (results[test] for test in self.long)
        return min((each.outcome not in (NOT_RUN, FAILED), each.time) for each in own)

    def estimate_seconds(self, results):
        own = [results[test] for test in self.long]
        is_known = all(each.outcome not in (NOT_RUN, FAILED) for each in own)
        return max(sum(each.seconds for each in own), 0 if is_known else self.guess)


class Collector:
    """A module is divided by the parameters of its shared fixtures, such as a disk layout."""

    def __init__(self):
        self.batches, self.skipped_modules = defaultdict(Batch), set()

    def pytest_collectreport(self, report):
        if report.skipped:
            self.skipped_modules.add(report.nodeid)

    def pytest_collection_finish(self, session):
        for item in session.items:
            spec = getattr(item, "callspec", None)
            scopes = spec._arg2scope.items() if spec else ()
            shared = (repr(spec.params[x]) for x, scope in scopes if scope.value != "function")
            batch = self.batches[item.path, *shared]
            batch.tests.append(item.nodeid)
            if marker := item.get_closest_marker(LONG):
                batch.long.append(item.nodeid)
                batch.guess = max(batch.guess, 60 * marker.kwargs.get("minutes", 0))


def collect_batches(top, paths):
    """Return the batches below these paths. The results file gets their tests, and loses others."""
    collector = Collector()
    with redirect_stdout(io.StringIO()) as output:
        status = pytest.main(["--collect-only", "-qq", *EVERY_TEST, *map(str, paths)], [collector])
    if status not in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
        sys.exit(f"{output.getvalue()}the tests could not be collected")
    batches = collector.batches.values()
    present = {test for batch in batches for test in batch.tests}
    results = {test: Result(test) for batch in batches for test in batch.long}
    for test, result in read_results(top).items():
        module = test.partition("::")[0]
        is_selected = any((top / module).is_relative_to(path.resolve()) for path in paths)
        if test in present or module in collector.skipped_modules or not is_selected:
            results[test] = result
    write_results(top, results)
    return [batch for batch in batches if batch.long]


def run_batch(top, batch):
    """Return pytest's status. If it is killed, the first test without a new result has failed."""
    print(f"running {len(batch.tests)} tests from {batch.tests[0]}", flush=True)
    before, recorder = read_results(top), Recorder(top)
    argv = [sys.executable, "-m", "pytest", "-p", "tests.build", "-v", *EVERY_TEST]
    status = subprocess.run([*argv, *batch.tests], check=False).returncode
    if status < 0:
        print(reason := f"pytest was killed by signal {-status}")
        after = read_results(top)
        if test := next((each for each in batch.long if after[each] == before[each]), None):
            recorder.record(test, FAILED, reason, before[test].seconds)
    return status


def run_batches(top, batches, seconds):
    """Run the stalest batches that should fit into the time. Return whether all succeeded."""
    results, end, statuses = read_results(top), time.monotonic() + seconds, []
    for batch in sorted(batches, key=lambda each: each.rank(results)):
        if batch.estimate_seconds(results) < end - time.monotonic():
            statuses.append(run_batch(top, batch))
    results = read_results(top).values()
    passed = sum(each.outcome == PASSED for each in results)
    print(f"{len(statuses)} of {len(batches)} batches ran", end="; ")
    print(f"{passed} of {len(results)} long tests have passed")
    return not any(statuses)


def main():
    parser = argparse.ArgumentParser(prog="./build.sh test")
    parser.add_argument("--stale", action="store_true", required=True)
    parser.add_argument("--minutes", type=int, default=math.inf, metavar="N")
    parser.add_argument("paths", nargs="*", type=Path, default=[Path("tests")], metavar="PATH")
    options, top = parser.parse_args(), Path.cwd()
    if options.minutes < 0:
        parser.error("--minutes cannot be negative")
    batches = collect_batches(top, options.paths)
    return 0 if run_batches(top, batches, options.minutes * 60) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
