"""The configuration's files on a node."""

from __future__ import annotations

from pathlib import Path

# Holds the node's records and secrets.
STATE = Path("/var/lib/slipway/configuration")
# Holds the node's status and locks.
RUNTIME = Path("/run/slipway/shared-configuration")
# The installer may leave a file here in the format of `slipway config export`, with the mode 0600.
INITIAL_FILE = Path("/var/lib/slipway/initial-configuration.toml")
