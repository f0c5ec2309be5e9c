"""Waiting and trying again, with a time of the tests' own."""

from __future__ import annotations

from math import inf

import pytest

from agent.core import wait
from agent.core.errors import FatalError, TransientError
from agent.core.wait import Backoff, poll_until, retry_with_backoff, wait_until


class Time:
    """Passes while somebody sleeps."""

    def __init__(self) -> None:
        self.now = 100.0
        self.slept: list[float] = []

    def sleep(self, seconds: float) -> None:
        self.slept.append(seconds)
        self.now += seconds

    def tries(self, total: float = inf) -> Backoff:
        return Backoff(
            first=2, longest=8, total=total, monotonic=lambda: self.now, sleep=self.sleep
        )


@pytest.fixture
def time(monkeypatch: pytest.MonkeyPatch) -> Time:
    made = Time()
    monkeypatch.setattr(wait.time, "monotonic", lambda: made.now)
    monkeypatch.setattr(wait.time, "sleep", made.sleep)
    return made


def test_the_first_look_that_is_good(time: Time) -> None:
    seen = iter(range(10))
    assert poll_until(lambda number: number == 3, lambda: next(seen), 60, pause=2) == 3
    assert time.slept == [2, 2, 2]


def test_what_is_there_when_the_time_is_over(time: Time) -> None:
    assert poll_until(bool, lambda: "", 1) == ""
    assert sum(time.slept) == 1
    with pytest.raises(TransientError, match="after 1 seconds still waiting for rain"):
        wait_until(lambda: False, 1, "rain")


def test_tries_with_pauses_that_grow(time: Time) -> None:
    errors = [TransientError(str(number)) for number in range(5)]
    told: list[str] = []

    def attempt() -> str:
        if errors:
            raise errors.pop(0)
        return "done"

    found = retry_with_backoff(
        attempt, TransientError, lambda error, _: told.append(error.message), time.tries()
    )
    assert (found, told) == ("done", ["0", "1", "2", "3", "4"])
    for slept, longest in zip(time.slept, (2, 4, 8, 8, 8), strict=True):
        assert longest / 2 <= slept <= longest


def test_the_last_error_when_the_time_is_over_and_others_at_once(time: Time) -> None:
    def fail(error: Exception) -> None:
        raise error

    with pytest.raises(TransientError, match="busy"):
        retry_with_backoff(
            lambda: fail(TransientError("busy")),
            TransientError,
            lambda *_: None,
            time.tries(total=20),
        )
    assert 8 <= sum(time.slept) < 20
    slept = len(time.slept)
    with pytest.raises(FatalError):
        retry_with_backoff(
            lambda: fail(FatalError("broken")), TransientError, lambda *_: None, time.tries()
        )
    assert len(time.slept) == slept


def test_an_eager_wait_lasts_little_longer_than_its_cause(time: Time) -> None:
    begin = time.now
    wait_until(lambda: time.now - begin > 0.25, 60, "rain", pause=1, eager=True)
    assert sum(time.slept) < 0.4
    wait_until(lambda: time.now - begin > 30, 60, "rain", pause=1, eager=True)
    assert max(time.slept) == 1
