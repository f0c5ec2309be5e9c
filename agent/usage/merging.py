"""Combines the parts of a guest's history that different members have recorded."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from statistics import fmean

from agent.usage.model import Point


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
