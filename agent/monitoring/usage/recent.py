"""A guest's recent usage on this node, for placement."""

from __future__ import annotations

import time
from contextlib import suppress
from statistics import fmean

from agent.core.errors import SlipwayError
from agent.monitoring.usage import files
from agent.monitoring.usage.identity import name_history
from agent.monitoring.usage.model import SAMPLE_SECONDS

RECENT_SECONDS = 600


def read_recent_usage(key: str, definition: str) -> tuple[float, int]:
    """Return the mean number of busy cores, and the highest use of RAM. Unknown values are 0."""
    end, points = int(time.time()) // SAMPLE_SECONDS * SAMPLE_SECONDS, []
    with suppress(SlipwayError, OSError):
        hour = files.read_points(name_history(key, definition), "hour", end)
        points = [each for each in hour if each.time > end - RECENT_SECONDS]
    cores = [each.busy_cores for each in points if each.busy_cores is not None]
    return fmean(cores or [0]), int(max((each.memory or 0 for each in points), default=0))
