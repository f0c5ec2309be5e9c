"""Enable HA: set up watchdog fencing on every member, and verify that it works.

sbd starts and stops with Corosync, so enabling it restarts the cluster's daemons on every node.
That is harmless until Pacemaker runs guests, and is refused afterwards. In a cluster created with
`ha = true`, every node has sbd before its daemons first start.
"""

from __future__ import annotations

import logging
from dataclasses import dataclass
from typing import Literal

from agent.cluster import status
from agent.cluster.pacemaker import fencing, restart, sbd
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.pacemaker.sbd import SbdState
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import OperatorRequiredError
from agent.core.process import run
from agent.core.wait import poll_until

POLL_SECONDS = 2.0

FencingAction = Literal["set up sbd", "restart", "tell the members"]
log = logging.getLogger(__name__)


@dataclass(frozen=True)
class EnableHaInputs:
    """The inputs for enabling HA.

    `quorate`, `offline` and `resources` come from Pacemaker; the other
    fields come from corosync.conf.
    """

    sbd_state: SbdState
    nodes: int
    quorate: bool
    offline: tuple[str, ...]
    resources: tuple[str, ...]
    tie_breaker: bool
    two_node: bool
    device: bool


def plan_enable_ha(situation: EnableHaInputs) -> tuple[FencingAction, ...]:
    """Return the remaining actions in order; none if HA is enabled.

    Raises OperatorRequiredError if watchdog fencing would be unsafe or the daemons must not be
    restarted,
    and TransientError while a member is offline.
    """
    _check_safe(situation)
    state = situation.sbd_state
    if state.enabled and state.running:
        return () if state.fencing_seconds else ("tell the members",)
    restart.check_can_restart(
        quorate=situation.quorate, offline=situation.offline, resources=situation.resources
    )
    begin: tuple[FencingAction, ...] = () if state.enabled else ("set up sbd",)
    return (*begin, "restart", "tell the members")


def _check_safe(situation: EnableHaInputs) -> None:
    if situation.two_node:
        raise OperatorRequiredError(
            "two_node lets both halves of a cluster run, and a watchdog would fence neither",
            hint="use fencing by IPMI or Redfish (pcs stonith create), or a quorum device",
        )
    even = situation.nodes % 2 == 0 and not situation.device
    if even and not situation.tie_breaker:
        raise OperatorRequiredError(
            "an even number of nodes without a tie breaker stops as a whole when it is halved",
            hint="stop the cluster, then: pcs quorum update auto_tie_breaker=1 wait_for_all=1",
        )


def enable_ha(own: str, expected: int = 0) -> None:
    """Enable HA, or resume after an interruption.

    `own` is this node's name, and `expected` the cluster's final size, if known. Raises as
    `plan_enable_ha` does, and SlipwayError on a standalone node.
    """
    situation = read_enable_ha_inputs(own)
    times = fencing.choose_timeouts(max(situation.nodes, expected), device=situation.device)
    for action in plan_enable_ha(situation):
        log.info("ha: %s", action)
        _do(action, times)
    wait_for_ha(own)


def read_enable_ha_inputs(own: str) -> EnableHaInputs:
    """Read the inputs of `plan_enable_ha`. Raises SlipwayError on a standalone node."""
    state, view = status.read_cluster(own, cluster := ClusterSnapshot())
    return EnableHaInputs(
        sbd_state=sbd.read_sbd_state(cluster),
        nodes=state.quorum.nodes,
        quorate=state.quorum.quorate,
        offline=status.list_offline_members(state),
        resources=view.resources if view else (),
        tie_breaker="auto_tie_breaker" in state.quorum.options,
        two_node="two_node" in state.quorum.options,
        device=state.quorum.device != "none",
    )


def wait_for_ha(own: str) -> None:
    """Wait until this node reports HA as enabled.

    Raises TransientError with the reason otherwise.
    """
    state = poll_until(
        lambda state: state.ha,
        lambda: status.read_cluster(own, ClusterSnapshot())[0],
        restart.START_SECONDS,
        POLL_SECONDS,
    )
    if not state.ha:
        raise status.ha_not_ready_error("HA is off", state)


def _do(action: FencingAction, times: fencing.FencingTimeouts) -> None:
    match action:
        case "set up sbd":
            Pcsd().enable_sbd(times.watchdog)
        case "restart":
            for each in (restart.STOP, restart.START):
                run(each.argv, timeout=restart.SECONDS)
            restart.wait_until_online()
        case "tell the members":
            sbd.set_fencing_timeout(times.fencing)
