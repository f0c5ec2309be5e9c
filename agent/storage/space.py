"""Keeps a large write from filling a storage, on which running guests would pause.

A write is refused if its data is known not to fit, and stopped when only the reserve is left.
"""

from __future__ import annotations

import json
import math
import os
import random
import re
import shutil
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path

from agent.core.cancellation import list_descendants, stop_programs
from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.sizes import format_bytes
from agent.node import hypervisor
from agent.storage import mounts, registry, thin
from agent.storage.model import Rbd

MAX_RESERVE_BYTES, RESERVE_DIVISOR = 2 << 30, 20
# The space is measured again before the fastest disks could have used it up.
FASTEST_BYTES_PER_SECOND = 4 << 30
SHORTEST_PAUSE, LONGEST_PAUSE = 0.002, 10.0
SAMPLES, SAMPLE_BYTES = 128, 64 << 10
QUERY_SECONDS = 60
# For `Destination.check`: only the estimate is known.
UNKNOWN_SIZE = 1 << 63


class StorageFullError(SlipwayError):
    """A write would leave less than the reserve."""

    code = ErrorCode.CONFLICT


@dataclass(frozen=True)
class Space:
    """The capacity and the free space of a storage, in bytes.

    Attributes:
        compresses: Any amount of data may fit.
        growth: The bytes by which it grows automatically.
        preallocates: Each volume takes its full size at once, so running guests need no reserve.
    """

    total: int
    free: int
    compresses: bool = False
    growth: int = 0
    preallocates: bool = False

    @property
    def reserve(self) -> int:
        """The bytes that only running guests may use."""
        return 0 if self.preallocates else min(MAX_RESERVE_BYTES, self.total // RESERVE_DIVISOR)

    @property
    def spare(self) -> int:
        """The free bytes beyond the reserve; negative if the reserve is in use."""
        return self.free - self.reserve

    def can_hold(self, size: int) -> bool:
        """Return whether this much data may fit."""
        return self.spare >= 0 and (self.compresses or size <= self.spare + self.growth)


@dataclass(frozen=True)
class Destination:
    """A storage that is written to.

    `measure` returns None if its space is allocated in advance, or unknown. During a write, it is
    called at most every `shortest_pause` seconds. `choice` is what the user can choose instead.
    `abort` ends a write that an interruption of its programs would not end.
    """

    name: str
    measure: Callable[[], Space | None]
    shortest_pause: float = SHORTEST_PAUSE
    choice: str = "storage"
    abort: Callable[[], object] | None = None

    @classmethod
    def at(cls, folder: Path) -> Destination:
        """Return the file system of a directory."""
        return cls(str(folder), lambda: measure_folder(folder))

    def check(self, size: int = 0, estimate: Callable[[], int] | None = None) -> None:
        """Raise StorageFullError unless `size` bytes fit.

        `estimate` is called if they do not, and returns how many of them must really be stored.
        """
        space = self._try_to_measure()
        if space is None or space.can_hold(size):
            return
        if estimate and space.spare > 0:
            size = 0
            with suppress(SlipwayError, OSError):
                size = estimate()
        if not space.can_hold(size):
            reason = f"only {_format(space.spare)} are free beyond the reserve"
            if size and (space.spare > 0 or not estimate):
                reason = f"at least {_format(size)} are needed, but {reason}"
            raise self._make_error(reason, space)

    def guard(
        self, step: Command, size: int = 0, estimate: Callable[[], int] | None = None
    ) -> Command:
        """Have a step check the space first, and stop at the reserve; see `check`."""

        def guard(call: Callable[[], object]) -> object:
            self.check(size, estimate)
            with self._watching():
                return step.guard(call) if step.guard else call()

        return replace(step, guard=guard)

    @contextmanager
    def _watching(self) -> Iterator[None]:
        """Stop the programs that the block starts once the reserve is reached."""
        earlier = set(list_descendants(os.getpid()))
        lock, ended = threading.Lock(), threading.Event()
        reached: list[Space] = []

        def watch() -> None:
            pause = self.shortest_pause
            while not ended.wait(pause):
                began, space = time.monotonic(), self._try_to_measure()
                safe = space.spare / FASTEST_BYTES_PER_SECOND if space else LONGEST_PAUSE
                pause = max(min(safe, LONGEST_PAUSE), self.shortest_pause, time.monotonic() - began)
                with lock:
                    if space and space.spare < 0 and not ended.is_set():
                        reached.append(space)
                        if self.abort:
                            self.abort()
                        else:
                            stop_programs(set(list_descendants(os.getpid())) - earlier)

        # The thread is not joined, because a measurement may hang on a dead storage server.
        threading.Thread(target=watch, daemon=True).start()
        try:
            yield
        except (SlipwayError, OSError):
            if not reached:
                raise
        finally:
            with lock:
                ended.set()
        # Some programs report success after an interruption.
        if reached:
            raise self._make_error("the copy was stopped at the reserve", reached[0])

    def _try_to_measure(self) -> Space | None:
        try:
            return self.measure()
        except (SlipwayError, OSError, ValueError, LookupError):
            return None

    def _make_error(self, reason: str, space: Space) -> StorageFullError:
        return StorageFullError(
            f"there is not enough space: {reason}",
            where=self.name,
            hint=f"{_format(space.reserve)} stay free for the running guests. Free some space, or "
            f"choose another {self.choice}.",
        )


def _format(size: int) -> str:
    return f"{max(size, 0) >> 10} KiB" if size < 1 << 20 else format_bytes(size)


def measure_folder(folder: Path) -> Space | None:
    """Measure a file system, or the thin pool below it if that has less to spare.

    Return None if it reports no size, as CephFS does until a manager has sent statistics.
    """
    total, _, free = shutil.disk_usage(folder)
    if not total:
        return None
    point, source, kind, options = mounts.find_mount(folder)
    found = [Space(total, free, compresses=kind == "zfs" or "compress" in options)]
    if source.startswith(thin.MAPPER) and (pool := thin.read_mounted_pool_usage().get(point)):
        found.append(_measure_thin(pool))
    return min(found, key=lambda each: each.spare)


def measure_thin_pool(group: str, pool: str) -> Space:
    """Measure an LVM thin pool. Raises SlipwayError."""
    return _measure_thin(thin.read_pool_usage(group, pool))


def _measure_thin(pool: thin.ThinUsage) -> Space:
    """A pool does not count the data that is still in the page cache."""
    unwritten = re.findall(r"(?m)^(?:Dirty|Writeback): +(\d+)", Path("/proc/meminfo").read_text())
    cached = sum(map(int, unwritten)) << 10
    return Space(pool.data, pool.data - pool.data_used - cached, growth=pool.growth)


def measure_volume_group(group: str) -> Space:
    """Measure an LVM volume group, for its thick volumes. Raises SlipwayError."""
    fields = ("--noheadings", "--units", "b", "--nosuffix", "--options", "vg_size,vg_free")
    total, free = map(int, run(["vgs", *fields, group], timeout=QUERY_SECONDS).stdout.split())
    return Space(total, free, preallocates=True)


def measure_dataset(dataset: str) -> Space:
    """Measure a ZFS dataset. Raises SlipwayError."""
    argv = ["zfs", "list", "-Hp", "-o", "used,available", dataset]
    used, free = map(int, run(argv).stdout.split())
    return Space(used + free, free, compresses=True)


def measure_network_pool(name: str) -> Space | None:
    """Measure a pool of Ceph or GlusterFS. Raises SlipwayError.

    Without Ceph's tools, the figures are those of libvirt's last refresh. Another one would open
    every volume, and deactivate the pool if it failed.
    """
    storage = registry.load().get(name)
    if isinstance(storage, Rbd) and shutil.which("ceph"):
        login = ("--id", storage.username, "--keyfile", str(registry.secret_path(name)))
        argv = ["ceph", "--conf=/dev/null", "-m", ",".join(storage.monitors), *login]
        pools = json.loads(run([*argv, "df", "--format=json"], timeout=QUERY_SECONDS).stdout)
        # max_avail allows for the copies, and for the disk that will be full first.
        stats = {each["name"]: each["stats"] for each in pools["pools"]}[storage.pool]
        return Space(stats["stored"] + stats["max_avail"], stats["max_avail"])
    pool = next((x for x in hypervisor.list_pools() if x.name == name and x.capacity_bytes), None)
    return Space(pool.capacity_bytes, pool.available_bytes) if pool else None


def estimate_data(size: int, read: Callable[[int, int], bytes | bytearray]) -> int:
    """Return how many bytes of a disk are almost certainly not zeros, judging by samples.

    Allocated space proves nothing, because a copy skips blocks of zeros.
    """
    blocks = size // SAMPLE_BYTES
    chosen = random.Random(size).sample(range(blocks), min(blocks, SAMPLES))
    used = sum(bool(read(x * SAMPLE_BYTES, SAMPLE_BYTES).strip(b"\0")) for x in sorted(chosen))
    share = used / max(len(chosen), 1)
    error = 3 * math.sqrt(share * (1 - share) / SAMPLES) if blocks > SAMPLES else 0
    return int(size * max(share - error, 0))
