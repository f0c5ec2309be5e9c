"""The history files of this node: one of fixed size for the node, and one for each guest."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Lock
from typing import Any

from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.wait import Backoff, retry_with_backoff
from agent.monitoring.usage.model import RESOLUTIONS, SAMPLE_SECONDS, Period, Point, Sample
from agent.node.clock import is_clock_trusted

# The directory's name is the version of the format.
FOLDER = Path("/var/lib/slipway/usage/v1")
NODE_HISTORY = "node"
# DERIVE stores a counter's rate. With the minimum 0, a counter that was reset leaves a gap.
SOURCES = {
    "cpu_milliseconds": "DERIVE",
    **dict.fromkeys(("cores", "memory", "memory_limit"), "GAUGE"),
    **dict.fromkeys(("read", "written", "received", "sent"), "DERIVE"),
}
DAY_SECONDS = 86400
MAX_AGE_SECONDS, MAX_FILES = 366 * DAY_SECONDS, 2000
# RRDtool fails instead of waiting while another process has locked a file.
LOCKED = Backoff(first=0.01, longest=0.1, total=0.5)
_writing = Lock()


def record_sample(name: str, sample: Sample, now: int) -> None:
    """Add a sample to a history. A damaged file starts again. Raises SlipwayError, OSError."""
    values = (
        *(round(sample.cpu_seconds * 1000), sample.cores),
        *(sample.memory_used_bytes, sample.memory_limit_bytes),
        *(sample.read_bytes, sample.written_bytes, sample.received_bytes, sample.sent_bytes),
    )
    path = FOLDER / f"{name}.rrd"
    with _writing:
        last = _read_last_time(path)
        # After a sample from a clock that was far ahead, RRDtool would accept no other. A clock
        # that is not synchronized may be the wrong one.
        if last is None or (last > now + DAY_SECONDS and is_clock_trusted()):
            _create(path, now - 1)
        elif last >= now:
            return
        _call("update", path, ":".join(map(str, (now, *values))))
        # Expiry goes by this time, which a write through mapped memory does not always set.
        path.touch()


def _read_last_time(path: Path) -> int | None:
    """Return None if the file is missing or damaged. Raises OSError if it cannot be opened."""
    with suppress(FileNotFoundError), path.open("rb"):
        try:
            return int(_call("last", path))
        except UnreadableHistoryError:
            return None
    return None


def _create(path: Path, start: int) -> None:
    sources = (f"DS:{name}:{kind}:{3 * SAMPLE_SECONDS}:0:U" for name, kind in SOURCES.items())
    # An average counts even if the guest ran on this node for only a small part of its interval.
    archives = (
        f"RRA:AVERAGE:0.999:{each.seconds // SAMPLE_SECONDS}:{each.points + 2}"
        for each in RESOLUTIONS.values()
    )
    FOLDER.mkdir(mode=0o700, parents=True, exist_ok=True)
    _call("create", path, f"--start={start}", f"--step={SAMPLE_SECONDS}", *sources, *archives)


def read_points(name: str, period: Period, end: int) -> tuple[Point, ...]:
    """Read the period that ends at a multiple of its step. Raises SlipwayError."""
    path, resolution = FOLDER / f"{name}.rrd", RESOLUTIONS[period]
    if not path.exists():
        return ()
    start = end - resolution.seconds * resolution.points
    options = (f"--resolution={resolution.seconds}", f"--start={start}", f"--end={end - 1}")
    (first, _, step), names, rows = _call("fetch", path, "AVERAGE", *options)
    points = []
    for number, row in enumerate(rows, 1):
        values = {key: value for key, value in zip(names, row, strict=True) if value is not None}
        if "cpu_milliseconds" in values:
            values["busy_cores"] = values.pop("cpu_milliseconds") / 1000
        if values and step == resolution.seconds and first + number * step <= end:
            rounded = {key: round(value, 4) for key, value in values.items()}
            points.append(Point(time=first + number * step, **rounded))
    return tuple(points)


def delete_expired_files() -> None:
    """Delete the files without a sample in the last year, and the oldest beyond MAX_FILES."""
    with _writing:
        files = sorted(((x.stat().st_mtime, x) for x in FOLDER.glob("*")), reverse=True)
        for index, (modified, path) in enumerate(files):
            if index >= MAX_FILES or modified < time.time() - MAX_AGE_SECONDS:
                path.unlink()


class UnreadableHistoryError(SlipwayError):
    """RRDtool has rejected a file, or could not write it."""


def _call(function: str, path: Path, *arguments: str) -> Any:
    def attempt() -> Any:
        with _use_rrdtool(path) as rrdtool:
            return getattr(rrdtool, function)(str(path), *arguments)

    return retry_with_backoff(attempt, TransientError, lambda _error, _seconds: None, LOCKED)


@contextmanager
def _use_rrdtool(path: Path) -> Iterator[Any]:
    try:
        import rrdtool
    except ImportError as error:
        raise SlipwayError(
            "this node records no usage history, because RRDtool is not installed",
            hint="Run: apt install python3-rrdtool",
            code=ErrorCode.UNAVAILABLE,
        ) from error
    try:
        yield rrdtool
    except rrdtool.OperationalError as error:
        kind = TransientError if "could not lock" in str(error) else UnreadableHistoryError
        raise kind(f"the usage history cannot be used: {error}", where=str(path)) from error
