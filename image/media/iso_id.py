"""The mark of an ISO, which no other ISO has: what starts from it uses nothing of another medium.

It has the form of ISO 9660's dates, and is the volume's: Linux and GRUB take that for its UUID, and
live-boot looks at no second volume with a UUID that it has seen. Only the day is one.
"""

from __future__ import annotations

import hashlib
from datetime import UTC, datetime, timedelta

# GRUB finds the medium by the name of this file, live-boot by the content of the other.
NAME_START = ".disk/slipway-"
LIVE_BOOT = ".disk/live-uuid"
HUNDREDTHS_OF_A_DAY = 24 * 60 * 60 * 100


def mark_of(epoch: int, *contents: str) -> str:
    """The mark of an ISO with these contents, built at the day of `epoch`: 16 digits."""
    digest = hashlib.sha256("\0".join([str(epoch), *contents]).encode()).digest()
    since_midnight = int.from_bytes(digest) % HUNDREDTHS_OF_A_DAY
    midnight = datetime.fromtimestamp(epoch, UTC).replace(hour=0, minute=0, second=0)
    time = midnight + timedelta(seconds=since_midnight // 100)
    return f"{time:%Y%m%d%H%M%S}{since_midnight % 100:02}"
