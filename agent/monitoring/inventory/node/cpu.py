"""Turns counters of CPU time into rates, by comparing each with its previous reading."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass

from pydantic import TypeAdapter

from agent.monitoring.inventory.node.host import read_uptime
from agent.monitoring.inventory.runtime import Memo

# A newer sample would give an imprecise rate, and an older one an outdated rate.
MIN_AGE_SECONDS, MAX_AGE_SECONDS = 1.0, 300.0
FIRST_INTERVAL_SECONDS = 0.2


@dataclass(frozen=True)
class Sample:
    """A counter's value at one uptime of the node, and its rate before then."""

    uptime: float
    seconds: float
    rate: float = 0.0


_SAMPLES = Memo("cpu-samples", TypeAdapter(dict[str, Sample]))


def measure_rates(counters: Mapping[str, Callable[[], float]]) -> dict[str, float]:
    """Return the CPU time per second of each counter that can be read.

    A counter that has started again must have a new name.
    """
    now = read_uptime()
    samples = {name: x for name, x in _SAMPLES.read().items() if now - x.uptime < MAX_AGE_SECONDS}
    recent = {name for name, each in samples.items() if now - each.uptime < MIN_AGE_SECONDS}
    if first := _sample({name: read for name, read in counters.items() if name not in samples}):
        time.sleep(FIRST_INTERVAL_SECONDS)
    samples |= first
    due = {name: read for name, read in counters.items() if name in samples and name not in recent}
    for name, new in _sample(due).items():
        rate = (new.seconds - samples[name].seconds) / (new.uptime - samples[name].uptime)
        samples[name] = Sample(new.uptime, new.seconds, max(rate, 0.0))
    _SAMPLES.write(samples)
    return {name: samples[name].rate for name in counters if name in samples}


def _sample(counters: Mapping[str, Callable[[], float]]) -> dict[str, Sample]:
    samples = {}
    for name, read in counters.items():
        # A guest may stop at any time.
        with suppress(OSError):
            samples[name] = Sample(read_uptime(), read())
    return samples
