"""Reads and writes the results file, which has one line for each long test."""

import csv
import io
import sys
from dataclasses import astuple, dataclass, fields
from pathlib import Path

from agent.core.files import write_atomically

RESULTS = Path("tests/results/latest.tsv")
PASSED, FAILED, SKIPPED, NOT_RUN = "passed", "failed", "skipped", "not run"


@dataclass(frozen=True)
class Result:
    """`commit` ends with + if the checkout had changes. A skipped test's `reason` is its need."""

    test: str
    outcome: str = NOT_RUN
    reason: str = ""
    commit: str = ""
    time: str = ""
    seconds: int = 0


def read_results(top):
    """Return the results by the tests' IDs. Exit if a line is damaged, as after a merge."""
    path = top / RESULTS
    lines = path.read_text("utf-8-sig").splitlines() if path.exists() else ()
    rows, results = csv.DictReader(lines, delimiter="\t"), {}
    for row in rows:
        try:
            result = Result(**row | {"seconds": int(row["seconds"])})
        except (KeyError, TypeError, ValueError):
            result = None
        if result is None or result.outcome not in (PASSED, FAILED, SKIPPED, NOT_RUN):
            sys.exit(f"{RESULTS}:{rows.line_num}: this line is not a test's result")
        results[result.test] = result
    return results


def write_results(top, results):
    text = io.StringIO()
    writer = csv.writer(text, delimiter="\t", lineterminator="\n")
    writer.writerow(each.name for each in fields(Result))
    writer.writerows(sorted(map(astuple, results.values())))
    write_atomically(top / RESULTS, text.getvalue(), mode=0o644)
