"""Decides when each reconciler runs: on a hint, again after changes meanwhile, and periodically.

Each run is a process of its own, so one that hangs delays no other.
"""

from __future__ import annotations

import logging
import os
import signal
import time
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property, partial
from pathlib import Path

from systemd.journal import JournalHandler

from agent.core import hints
from agent.core.errors import SlipwayError
from agent.core.forking import start_child
from agent.core.inotify import PathWatcher
from agent.core.process import run
from agent.service.reconcile.model import Reconciler
from agent.service.reconcile.runs import read_difference, run_once

# A program that replaces a file causes several events.
SETTLE_SECONDS = 0.02
# After this many runs in a row whose inputs have changed meanwhile, each waits a little.
EAGER_RUNS, BUSY_PAUSE_SECONDS = 3, 1.0
FAILED, WAITING = 1, 3

log = logging.getLogger(__name__)


@dataclass
class _Schedule:
    """The times of one reconciler.

    Attributes:
        due: The time of the next run, or the deadline of the running process `pid`.
        repair_due: The time from which a run compares everything.
        changed: The inputs that have changed since the last run began.
        is_update: The running process handles only changed inputs.
    """

    reconciler: Reconciler
    due: float = 0
    repair_due: float = 0
    changed: set[Path] = field(default_factory=set)
    is_update: bool = False
    pid: int = 0
    repeats: int = 0
    failures: int = 0

    @cached_property
    def paths(self) -> set[Path]:
        return {*self.reconciler.inputs, *self._general_paths}

    @property
    def _general_paths(self) -> set[Path]:
        return {*self.reconciler.needs, hints.get_hint_path(self.reconciler.name)}

    @property
    def may_start(self) -> bool:
        after = self.reconciler.after
        return self.reconciler.is_needed and (not after or any(x.exists() for x in after))

    def note_changes(self, changed: Collection[Path], now: float) -> None:
        if own := {each for each in changed if each in self.paths or each.parent in self.paths}:
            self.changed |= own
            self._hurry(now)

    def take_changes(self, now: float) -> set[Path]:
        """Return the inputs to which the next run is limited; none if it compares everything."""
        changed, self.changed = self.changed, set()
        is_specific = bool(changed) and not changed & self._general_paths
        self.is_update = is_specific and now < self.repair_due and bool(self.reconciler.update)
        return changed if self.is_update else set()

    def note_exit(self, status: int, now: float) -> None:
        own = self.reconciler
        self.failures = 0 if status in (0, WAITING) else min(self.failures + 1, 16)
        if status:
            retry = own.retry * 2 ** max(self.failures - 1, 0)
            self.repair_due, self.due = 0, now + min(retry, own.period)
        else:
            self.due = self.repair_due = self.repair_due if self.is_update else now + own.period
        self.pid, self.repeats = 0, self.repeats + 1 if self.changed else 0
        if self.changed:
            self._hurry(now)

    def _hurry(self, now: float) -> None:
        if not self.pid:
            pause = BUSY_PAUSE_SECONDS if self.repeats > EAGER_RUNS else SETTLE_SECONDS
            self.due = min(self.due, now + pause)


class Scheduler:
    """Starts the runs. Its owner calls `run_due` when it is readable, and reaps its processes."""

    def __init__(
        self, reconcilers: Sequence[Reconciler], clock: Callable[[], float] = time.monotonic
    ) -> None:
        hints.FOLDER.mkdir(parents=True, exist_ok=True)
        self._schedules, self._clock = list(map(_Schedule, reconcilers)), clock
        self._watcher = PathWatcher({path for each in self._schedules for path in each.paths})

    def fileno(self) -> int:
        """Return a descriptor that becomes readable when there may be a hint."""
        return self._watcher.fileno()

    def run_due(self) -> float:
        """Start and kill what is due, and return the seconds until something is due again."""
        changed, now = self._watcher.read_changed_entries(), self._clock()
        for each in self._schedules:
            each.note_changes(changed, now)
            if each.due <= now:
                self._advance(each, now)
        return max(min(each.due for each in self._schedules) - now, 0)

    def note_exit(self, pid: int, status: int) -> None:
        """Take note of a child process that has ended. It need not be a reconciler's."""
        for each in self._schedules:
            if each.pid == pid:
                each.note_exit(status, self._clock())

    def stop(self) -> None:
        """Terminate the runs, so that none starts a guest during a shutdown."""
        for each in self._schedules:
            _signal_run(each.pid, signal.SIGTERM)

    def _advance(self, schedule: _Schedule, now: float) -> None:
        reconciler = schedule.reconciler
        schedule.due = now + reconciler.period
        if schedule.pid:
            _signal_run(schedule.pid, signal.SIGKILL)
            return
        changed = schedule.take_changes(now)
        if schedule.may_start:
            with suppress(OSError):
                schedule.pid = start_child(partial(_run, reconciler, changed))
                schedule.due = now + reconciler.timeout
        if not schedule.pid:
            schedule.repair_due = 0


def _signal_run(pid: int, number: int) -> None:
    """A process that was forked a moment ago has no group of its own yet."""
    for target in (-pid, pid) if pid else ():
        with suppress(ProcessLookupError):
            os.kill(target, number)


def log_as_unit(unit: str) -> None:
    """Send this process's log where `journalctl -u UNIT` finds it. Only root may do that."""
    name = unit.removesuffix(".service")
    handler = JournalHandler(OBJECT_SYSTEMD_UNIT=unit, SYSLOG_IDENTIFIER=name)
    logging.basicConfig(level=logging.INFO, format="%(message)s", handlers=[handler], force=True)


def _run(reconciler: Reconciler, changed: Collection[Path]) -> int:
    log_as_unit(reconciler.unit or "slipway-api.service")
    has_failed = read_difference(reconciler) is not None
    try:
        waiting = run_once(reconciler, changed)
    except (SlipwayError, OSError) as error:
        log.error("%s", error)
        return FAILED
    if has_failed and reconciler.unit:
        # A run in that unit may have failed, which would leave the system degraded.
        run(["systemctl", "reset-failed", reconciler.unit], check=False)
    for reason in waiting:
        log.info("waiting: %s", reason)
    return WAITING if waiting else 0
