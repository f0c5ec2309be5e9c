"""Check whether the host's clock is synchronized, on a workstation or in the live system."""

from __future__ import annotations

import ctypes

# See adjtimex(2). A zeroed `struct timex` only reads; it has 208 bytes on amd64.
TIMEX_BYTES = 512
TIME_ERROR = 5


def is_clock_synchronized() -> bool:
    """Whether a time source steers the kernel's clock. This needs neither root nor D-Bus."""
    adjtimex = getattr(ctypes.CDLL(None), "adjtimex", None)
    return (
        adjtimex is not None
        and 0 <= adjtimex(ctypes.create_string_buffer(TIMEX_BYTES)) < TIME_ERROR
    )
