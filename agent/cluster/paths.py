"""The paths of what all members have in common."""

from __future__ import annotations

from pathlib import Path

# The copies of guests' definitions and firmware state.
COPIES = Path("/var/lib/slipway/definitions")
# Corosync's key, from which other secrets are derived. It is rotated after a removal.
SHARED_SECRET = Path("/etc/corosync/authkey")
