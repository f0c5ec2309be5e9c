"""Samples of usage, and the history that is made from them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from statistics import fmean
from typing import Literal

from agent.core.model import LenientModel

Period = Literal["hour", "day", "week", "year"]
SAMPLE_SECONDS = 60


@dataclass(frozen=True)
class Resolution:
    """A period has `points` averages, each over `seconds`."""

    seconds: int
    points: int


RESOLUTIONS: dict[Period, Resolution] = {
    "hour": Resolution(SAMPLE_SECONDS, 60),
    "day": Resolution(600, 144),
    "week": Resolution(3600, 168),
    "year": Resolution(86400, 365),
}


@dataclass(frozen=True)
class Sample:
    """One reading of a node or a guest. The CPU time, disk and network values are counters."""

    cpu_seconds: float
    cores: float
    memory_used_bytes: int
    memory_limit_bytes: int
    read_bytes: int
    written_bytes: int
    received_bytes: int
    sent_bytes: int


class Point(LenientModel):
    """The averages of the interval that ends at `time`. A value is None if it was not measured.

    Attributes:
        busy_cores: The CPU time per second, of `cores` that are available.
        memory, memory_limit: In bytes.
        read, written, received, sent: The disk and network traffic, in bytes per second.
    """

    time: int
    busy_cores: float | None = None
    cores: float | None = None
    memory: float | None = None
    memory_limit: float | None = None
    read: float | None = None
    written: float | None = None
    received: float | None = None
    sent: float | None = None


class History(LenientModel):
    """The points between two times, oldest first. Intervals without any value are left out.

    Attributes:
        step: The length of an interval, in seconds.
        missing: The members whose part of the history could not be read.
    """

    start: int
    end: int
    step: int
    points: tuple[Point, ...]
    missing: tuple[str, ...] = ()


def merge_points(points: Iterable[Point]) -> tuple[Point, ...]:
    """Return one point for each time. An interval with a migration has its nodes' mean. Pure."""
    values: dict[int, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    for point in points:
        for name, value in point.model_dump(exclude={"time"}, exclude_none=True).items():
            values[point.time][name].append(value)
    return tuple(
        Point(time=time, **{name: fmean(each) for name, each in values[time].items()})
        for time in sorted(values)
    )
