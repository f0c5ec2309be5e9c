"""Keeps the failure of one check, or of one disk or pool in it, from hiding the others."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from agent.core.obstacle import describe_error_with_remedy

_failures: ContextVar[list[str]] = ContextVar("failures")
log = logging.getLogger(__name__)


@contextmanager
def collect_failures() -> Iterator[list[str]]:
    """Run a check. Yields the list of its failures, including an exception that ends it."""
    failures: list[str] = []
    token = _failures.set(failures)
    try:
        yield failures
    except Exception as error:
        failures.append(describe_error_with_remedy(error).what)
    finally:
        _failures.reset(token)


@contextmanager
def isolate_failure(subject: str) -> Iterator[None]:
    """Check one part. An exception ends only this part, and is reported as its failure."""
    try:
        yield
    except Exception as error:
        report_failures([f"{subject} cannot be checked: {describe_error_with_remedy(error).what}"])


def report_failures(failures: Iterable[str]) -> None:
    """Add these to the failures of the running check; outside of a check, log them."""
    collected = _failures.get(None)
    for failure in failures:
        if collected is None:
            log.warning("%s", failure)
        else:
            collected.append(failure)
