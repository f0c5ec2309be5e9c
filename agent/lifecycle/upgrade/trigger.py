"""Start this node's upgrade service when it has work. This runs at every CIB change."""

from __future__ import annotations

from collections.abc import Mapping

from agent.core.process import run
from agent.lifecycle.upgrade.model import (
    ROLLBACK_MARKER,
    parse_upgrade_progress,
    select_node_to_upgrade_now,
)

UNIT = "slipway-upgrade.service"


def has_upgrade_work(texts: Mapping[str, str], own: str) -> bool:
    """Return whether it is this node's turn, or it has a rollback to perform or report."""
    back = ROLLBACK_MARKER.exists() or parse_upgrade_progress(texts, own).step == "returning"
    return back or select_node_to_upgrade_now(texts) == own


def start_upgrade_if_needed(own: str, texts: Mapping[str, str]) -> None:
    """Start the upgrade service if it is needed and not running. Raises CommandFailed."""
    if has_upgrade_work(texts, own):
        # The unit is enabled so that it continues after a reboot.
        run(["systemctl", "enable", UNIT])
        run(["systemctl", "start", "--no-block", UNIT])
