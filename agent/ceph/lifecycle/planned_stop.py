"""Decides whether this node may stop, and tells Ceph that it will return."""

from __future__ import annotations

import logging
import time
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from agent.ceph import client, query
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.wait import poll_until

# Exists while Slipway keeps Ceph from moving this node's data to other nodes.
NOOUT_MARKER = Path("/var/lib/slipway/ceph-noout")
POLL_SECONDS = 10.0
HINT = "Wait until Ceph has recovered, or end the other maintenance. See: slipway ceph status"
log = logging.getLogger(__name__)


def list_obstacles(own: str, drained: Collection[str] = ()) -> tuple[str, ...]:
    """Return why this node must not stop now. A node without Ceph's daemons may always stop.

    Args:
        drained: The other nodes in maintenance. They count as stopped, even while they run.
    """
    if not client.is_available():
        return ()
    try:
        return query.list_reasons_not_to_stop(own, *sorted(drained))
    except SlipwayError as error:
        return (error.message,)


def require_may_stop(own: str, drained: Collection[str] = (), seconds: float = 0) -> None:
    """Wait until this node may stop. Raises SlipwayError after the timeout."""
    reasons = poll_until(
        lambda found: not found, lambda: list_obstacles(own, drained), seconds, POLL_SECONDS
    )
    if reasons:
        raise SlipwayError(
            f"{own} must not stop now: {'; '.join(reasons)}", hint=HINT, code=ErrorCode.CONFLICT
        )


def delay_reboot(own: str) -> None:
    """Wait for as long as Ceph says that data would be unavailable without this node.

    Ceph that does not respond is no reason to wait, because a reboot may be what repairs it.
    """
    with suppress(SlipwayError):
        while client.is_available() and (reasons := query.list_reasons_not_to_stop(own)):
            log.warning("the reboot waits: %s", "; ".join(reasons))
            time.sleep(POLL_SECONDS)


def set_noout(own: str) -> None:
    """Keep Ceph from copying this node's data elsewhere while it is off. Raises SlipwayError."""
    if client.is_available() and any(osd.node == own for osd in query.read_osds()):
        write_atomically(NOOUT_MARKER, "")
        client.run_ceph("osd", "set-group", "noout", own)


def unset_noout(own: str) -> None:
    """Undo `set_noout`. After a failure, the marker remains for the next attempt."""
    if not NOOUT_MARKER.exists():
        return
    try:
        if client.is_available() and any(osd.node == own for osd in query.read_osds()):
            client.run_ceph("osd", "unset-group", "noout", own)
    except SlipwayError as error:
        log.warning("Ceph's flag noout stays set for %s: %s", own, error)
    else:
        NOOUT_MARKER.unlink()
