"""The unique ID (the "mark") of an ISO image, which keeps a boot from mixing two images.

The ID has the format of an ISO 9660 date and is stored as the volume's date. Linux and GRUB use
that as the volume's UUID, and live-boot skips a volume whose UUID it has already seen. Only the day
is a real date; the time of day is a hash.
"""

from __future__ import annotations

import hashlib
from datetime import UTC, datetime, timedelta

# GRUB finds the image by the name of the first file, live-boot by the content of the second.
ID_FILE_PREFIX = ".disk/slipway-"
LIVE_UUID_FILE = ".disk/live-uuid"
HUNDREDTHS_OF_A_DAY = 24 * 60 * 60 * 100


def derive_iso_id(epoch: int, *contents: str) -> str:
    """Return the 16-digit ID of an image with these contents, built on the day of `epoch`."""
    digest = hashlib.sha256("\0".join([str(epoch), *contents]).encode()).digest()
    since_midnight = int.from_bytes(digest) % HUNDREDTHS_OF_A_DAY
    midnight = datetime.fromtimestamp(epoch, UTC).replace(hour=0, minute=0, second=0)
    time = midnight + timedelta(seconds=since_midnight // 100)
    return f"{time:%Y%m%d%H%M%S}{since_midnight % 100:02}"
