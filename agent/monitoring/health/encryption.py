"""The daily check that an encrypted node could unlock its disks."""

from __future__ import annotations

import time

from agent.monitoring.health.model import DAY, FIVE_MINUTES, HealthReport
from agent.node.encryption import keyring, status
from agent.node.encryption.model import UnlockProblem

# The network may still be starting for this long after the boot.
BOOT_GRACE_SECONDS = 180


def read_unlock_problems(_before: HealthReport, now: float) -> tuple[UnlockProblem, ...]:
    """Return the problems of the latest check, whoever ran it. Repeat it sooner if it has any."""
    if not keyring.is_encrypted():
        return ()
    last = status.read_last_result()
    is_recent = 0 <= now - last.time < (FIVE_MINUTES if last.problems else DAY)
    if is_recent or time.monotonic() < BOOT_GRACE_SECONDS:
        return last.problems
    return status.check_encryption().problems
