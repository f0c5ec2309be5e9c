"""The files that authentication keeps on a node."""

from __future__ import annotations

from pathlib import Path

from agent.cluster.local_store import LOCAL_API_TOKENS

# Holds the token records of a standalone node.
STATE = LOCAL_API_TOKENS
# Holds the keys and the failed logins, so that a full disk cannot prevent a login.
RUNTIME = Path("/run/slipway/api-authentication")
