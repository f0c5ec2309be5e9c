"""Reports failed authentication to the journal, but not often enough to fill it."""

from __future__ import annotations

import logging
import time
from collections import deque

MAX_LINES, PER_SECONDS = 60, 60
log = logging.getLogger(__name__)
_recent = deque[float](maxlen=MAX_LINES)


def log_failure(subject: str, address: str, reason: str) -> None:
    """Log a failure. `subject` must not be a client's unverified text, which may be a secret."""
    now = time.monotonic()
    if len(_recent) < MAX_LINES or now - _recent[0] >= PER_SECONDS:
        _recent.append(now)
        log.warning("authentication failure from %s for %s: %s", address, subject, reason)
