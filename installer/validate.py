"""Validation of an answer against this host's clock."""

from __future__ import annotations

from datetime import UTC, datetime

from installer.answers.schema import Answer
from installer.core import clock
from installer.plan.validation import validate_answer


def validate_at_current_time(answer: Answer) -> tuple[str, ...]:
    """Run `validate_answer` with the current time, and return the warnings."""
    return validate_answer(answer, datetime.now(UTC), synchronized=clock.is_clock_synchronized())
