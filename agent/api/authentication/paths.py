"""The files that authentication keeps on a node."""

from __future__ import annotations

from pathlib import Path

# Holds the token records of a standalone node.
STATE = Path("/var/lib/slipway/api-tokens")
# Holds the keys and the failed logins, so that a full disk cannot prevent a login.
RUNTIME = Path("/run/slipway/api-authentication")
