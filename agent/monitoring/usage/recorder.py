"""The loop of slipway-usage.service.

It is not part of slipway-watch.service: RRDtool maps its files into memory, so a full disk can kill
the process, and that is when alerts are needed.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Mapping
from threading import Thread
from typing import NoReturn

from agent.core.obstacle import describe_error_with_remedy
from agent.monitoring.usage import files, sampling
from agent.monitoring.usage.model import SAMPLE_SECONDS, Sample
from agent.node.stack import find_missing_role

Sampler = Callable[[], Mapping[str, Sample]]
EXPIRY_SECONDS = 3600
log = logging.getLogger(__name__)


def record_forever() -> NoReturn:
    """Record a sample every minute, and delete expired files, until the process is terminated."""
    samplers: list[Sampler] = [sampling.sample_node]
    if not find_missing_role("guest.list"):
        samplers += [sampling.sample_vms, sampling.sample_containers]
    # Each has a thread, so that a VM on a dead storage server stops no other history.
    for sampler in samplers:
        Thread(target=_repeat, args=(sampler,), daemon=True).start()
    while True:
        # By now the clock is synchronized, and every active guest's file is new.
        time.sleep(EXPIRY_SECONDS)
        files.delete_expired_files()


def _repeat(sampler: Sampler) -> NoReturn:
    logged = ""
    while True:
        problem = record_samples(sampler)
        if problem and problem != logged:
            log.warning("usage is not recorded: %s", problem)
        logged = problem
        time.sleep(SAMPLE_SECONDS - time.time() % SAMPLE_SECONDS)


def record_samples(sampler: Sampler) -> str:
    """Take samples and record all that can be recorded. Returns the last problem, if any."""
    try:
        samples, now, problem = sampler(), int(time.time()), ""
    except Exception as error:
        return describe_error_with_remedy(error).what
    for name, sample in samples.items():
        try:
            files.record_sample(name, sample, now)
        except Exception as error:
            problem = describe_error_with_remedy(error).what
    return problem
