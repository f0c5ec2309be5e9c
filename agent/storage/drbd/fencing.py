"""DRBD's fencing handler. A primary that has lost its connection holds all I/O until this ends."""

from __future__ import annotations

import time
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.corosync_conf import require_corosync_conf
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.hints import request_run
from agent.core.operation import operation
from agent.core.progress import report_note
from agent.core.wait import poll_until
from agent.storage.drbd import device
from agent.storage.drbd.peers import MirrorRequest, find_own_mirror, read_peer
from agent.storage.drbd.plan import Peer, Verdict, judge
from agent.storage.drbd.state import RUNTIME, locate_marker, read_state
from agent.storage.model import Drbd

# Pacemaker's unit creates this file at each start, and deletes it when it stops.
PACEMAKER_RUNS = Path("/var/lib/slipway/pacemaker-runs")
# drbdadm waits ten minutes for a handler.
HANDLER_SECONDS, POLL_SECONDS = 590, 2


@operation("drbd.fence-peer", role=Role.ROOT, changes=True)
def exclude_peer(request: MirrorRequest) -> None:
    """Return when the other host can no longer write. Raises SlipwayError otherwise."""
    name, mirror = request.name, find_own_mirror(request.name)
    began, first_start = time.monotonic(), _read_start()
    other = mirror.find_peer(local_node_name())

    def decide() -> Verdict:
        own, waited = read_state(mirror), time.monotonic() - began
        if judge(own, Peer("unknown"), has_priority=False, waited=0) == "withdraw":
            return "withdraw"
        try:
            peer = read_peer(name, mirror)
            if _was_absent(mirror, first_start):
                return "withdraw"
            priority = _has_priority(other)
            verdict = judge(read_state(mirror), peer, has_priority=priority, waited=waited)
            if verdict == "fence":
                report_note(f"the replication link of {name} has failed; fencing {other}")
                device.fence_node(other)
        except (SlipwayError, OSError) as error:
            report_note(str(error))
            return "wait"
        return verdict

    request_run(device.RECONCILER)
    verdict = poll_until(lambda x: x != "wait", decide, HANDLER_SECONDS, POLL_SECONDS)
    if verdict in ("wait", "withdraw"):
        raise SlipwayError(
            f"this node does not continue alone with {name}", code=ErrorCode.CONFLICT
        )
    report_note(f"continuing with {name}, without {other}")


def _read_start() -> int:
    return PACEMAKER_RUNS.stat().st_mtime_ns if PACEMAKER_RUNS.exists() else 0


def _was_absent(mirror: Drbd, first_start: int) -> bool:
    """While Pacemaker is stopped here, the other host may continue without fencing this one."""
    marker = locate_marker(mirror, "absent", RUNTIME)
    if not first_start or _read_start() != first_start:
        write_atomically(marker, "")
    return marker.exists()


def _has_priority(other: str) -> bool:
    """Without a quorum device, only the node with the lower ID keeps quorum alone."""
    numbers = {node.name: node.nodeid for node in require_corosync_conf().nodes}
    return other not in numbers or numbers[local_node_name()] < numbers[other]
