"""The cluster's state as one object: members, quorum, fencing and HA.

Only the functions whose names begin with `read` do I/O.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from types import MappingProxyType
from typing import Literal

from pydantic import BaseModel, SerializeAsAny

from agent.cluster import expiry
from agent.cluster.expiry import ExpiryDates
from agent.cluster.kit_state import describe_absent_nodes
from agent.cluster.names import describe_hostname_mismatch
from agent.cluster.pacemaker import cib, corosync_conf, crm_mon, fencing, knet, quorum, sbd
from agent.cluster.pacemaker.corosync_conf import CorosyncConf
from agent.cluster.pacemaker.crm_mon import PacemakerView
from agent.cluster.pacemaker.fencing import Watchdog
from agent.cluster.pacemaker.quorum import Votes
from agent.cluster.pacemaker.sbd import SbdState
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.view import is_device_voting
from agent.core.errors import TransientError
from agent.core.model import Model
from agent.core.obstacle import ProblemWithRemedy

ENABLE = "slipway ha enable"


class MemberStatus(Model):
    """A cluster member. `lost_links` lists the links on which it is unreachable from here."""

    name: str
    id: int
    addresses: tuple[str, ...]
    state: Literal["online", "joining", "offline", "to be fenced"]
    controller: bool
    lost_links: tuple[int, ...] = ()


class QuorumStatus(Model):
    """The cluster's quorum, as this node sees it.

    Attributes:
        needed: The number of nodes that quorum requires.
        may_fail: How many of the online nodes may fail now, whichever they are.
        device: The quorum device's algorithm.
        server: The quorum device's server.
        device_votes: The quorum device currently votes.
    """

    quorate: bool
    nodes: int
    online: int
    needed: int
    may_fail: int
    device: quorum.DeviceAlgorithm
    options: tuple[str, ...]
    server: str = ""
    device_votes: bool = False


class FencingStatus(Model):
    """This node's fencing. `watchdog` is empty if there is none; a timeout is 0 if unset."""

    running: bool
    watchdog: str
    hardware: bool
    watchdog_seconds: int
    fencing_seconds: int


class ClusterState(Model):
    """The state that `slipway cluster status` reports.

    Attributes:
        ha: The guests of a failed node can fail over.
        why_off: Why they cannot, in one line.
        obstacle: The same reason, with its remedy as a separate field.
        fenced: The members that were fenced in the last 24 hours.
        guests: Added by the command, because this package knows nothing about guests.
    """

    schema_version: Literal[1] = 1
    name: str
    node: str
    running: bool
    members: tuple[MemberStatus, ...]
    quorum: QuorumStatus
    fencing: FencingStatus
    ha: bool
    why_off: str
    obstacle: ProblemWithRemedy | None = None
    advice: tuple[str, ...]
    credentials: ExpiryDates = ExpiryDates()
    fenced: tuple[str, ...] = ()
    guests: SerializeAsAny[BaseModel] = Model()


def count_votes(
    made: CorosyncConf, view: PacemakerView | None, *, device_votes: bool = False
) -> Votes:
    """Count the configured and the online votes. Without a view, no node counts as online."""
    online = set(view.online) if view else set()
    return Votes(
        nodes=len(made.nodes),
        online=len([node for node in made.nodes if node.name in online]),
        device=made.device,
        tie_breaker=made.has("auto_tie_breaker"),
        two_node=made.has("two_node"),
        silent=not device_votes,
    )


def find_ha_obstacle(
    made: CorosyncConf, view: PacemakerView | None, sbd_state: SbdState, watchdog: Watchdog | None
) -> ProblemWithRemedy | None:
    """Return why HA is disabled, or None if it is enabled."""
    if view is None:
        return ProblemWithRemedy(
            what="the cluster does not run on this node",
            todo="journalctl -b -u corosync -u pacemaker",
        )
    if not view.quorate:
        return _no_quorum(made, view)
    return _find_fencing_obstacle(sbd_state, watchdog)


def _find_fencing_obstacle(
    sbd_state: SbdState, watchdog: Watchdog | None
) -> ProblemWithRemedy | None:
    if not sbd_state.enabled:
        return ProblemWithRemedy(what="fencing is off", todo=ENABLE)
    if watchdog is None:
        return ProblemWithRemedy(what="this node has no watchdog, so it cannot be fenced")
    if not sbd_state.running:
        return ProblemWithRemedy(what="fencing is set up and sbd does not run", todo=ENABLE)
    if not sbd_state.fencing_seconds:
        return ProblemWithRemedy(
            what="the fencing timeout (stonith-watchdog-timeout) is not set", todo=ENABLE
        )
    return None


def ha_not_ready_error(what: str, state: ClusterState) -> TransientError:
    """Return a transient error that includes the reason why HA is disabled."""
    if state.obstacle is None:
        return TransientError(what)
    return TransientError(f"{what}: {state.obstacle.what}", hint=state.obstacle.todo)


def _no_quorum(made: CorosyncConf, view: PacemakerView) -> ProblemWithRemedy:
    missing = sorted({node.name for node in made.nodes} - set(view.online))
    what = f"the cluster has no quorum, {', '.join(missing) or 'no member'} is missing"
    if made.has("wait_for_all") and len(missing) <= len(made.nodes) // 2:
        # After a cold start, quorum requires all members once; see README.md.
        todo = "after a cold start all members are waited for, or run: pcs quorum unblock"
        return ProblemWithRemedy(what=what, todo=todo)
    return ProblemWithRemedy(what=what)


def build_cluster_state(
    made: CorosyncConf,
    view: PacemakerView | None,
    sbd_state: SbdState,
    watchdog: Watchdog | None,
    own: str,
    lost: Mapping[int, tuple[int, ...]] = MappingProxyType({}),
    *,
    device_votes: bool = False,
) -> ClusterState:
    """Build the state from what this node has read. `lost` has the failed links by node id."""
    counted = count_votes(made, view, device_votes=device_votes)
    off = find_ha_obstacle(made, view, sbd_state, watchdog)
    return ClusterState(
        name=made.cluster_name,
        node=own,
        running=view is not None,
        members=build_member_statuses(made, view, {} if view is None else lost),
        quorum=QuorumStatus(
            quorate=view is not None and view.quorate,
            nodes=counted.nodes,
            online=counted.online,
            needed=quorum.count_required_nodes(counted),
            may_fail=quorum.count_tolerated_failures(counted) if view and view.quorate else 0,
            device=counted.device,
            options=tuple(sorted(x for x, value in made.quorum_options.items() if value == "1")),
            server=made.server,
            device_votes=device_votes,
        ),
        fencing=FencingStatus(
            running=sbd_state.running,
            watchdog=str(watchdog or ""),
            hardware=watchdog is not None and watchdog.hardware,
            watchdog_seconds=sbd_state.watchdog_seconds,
            fencing_seconds=sbd_state.fencing_seconds,
        ),
        ha=off is None,
        why_off=str(off or ""),
        obstacle=off,
        advice=tuple(
            x
            for x in (
                quorum.recommend_improvement(counted),
                fencing.format_watchdog_warning(watchdog),
            )
            if x
        ),
    )


def build_member_statuses(
    made: CorosyncConf, view: PacemakerView | None, lost: Mapping[int, tuple[int, ...]]
) -> tuple[MemberStatus, ...]:
    """Return all configured nodes in order, with their state in Pacemaker."""
    seen = {node.name: node for node in view.nodes} if view else {}
    return tuple(
        MemberStatus(
            name=node.name,
            id=node.nodeid,
            addresses=node.addresses,
            state=(state := _state(seen.get(node.name))),
            controller=view is not None and view.controller == node.name,
            lost_links=lost.get(node.nodeid, ()) if state == "online" else (),
        )
        for node in made.nodes
    )


def _state(
    node: crm_mon.NodeState | None,
) -> Literal["online", "joining", "offline", "to be fenced"]:
    if node is None:
        return "offline"
    if node.unclean:
        return "to be fenced"
    if node.pending:
        return "joining"
    return "online" if node.online else "offline"


def format_links(links: tuple[int, ...]) -> str:
    """Format link numbers, such as "link 0" or "links 0 and 1"."""
    return f"link{'s' if len(links) > 1 else ''} {' and '.join(map(str, links))}"


def format_cluster_state(state: ClusterState, guests: Sequence[str] = ()) -> str:
    """Format the state for the terminal. `guests` holds additional lines about guests."""
    counted = state.quorum
    lines = [f"cluster {state.name}, seen from {state.node}"]
    for member in state.members:
        leads = "  controller" if member.controller else ""
        addresses = ", ".join(member.addresses)
        down = f"  {format_links(member.lost_links)} down" if member.lost_links else ""
        lines.append(f"  {member.id:3} {member.name:20} {member.state:12} {addresses}{leads}{down}")
    quorate = "quorate" if counted.quorate else "NO QUORUM"
    lines.append(f"quorum: {quorate}, {counted.online} of {counted.nodes} nodes online")
    if counted.quorate:
        lines.append(f"        {_may_fail(state)}")
    if counted.server:
        vote = "votes" if counted.device_votes else "GIVES NO VOTE"
        lines.append(f"quorum device: {counted.server} ({counted.device}), {vote}")
    lines.append(f"fencing: {_fencing(state.fencing)}")
    lines.append("HA: on" if state.ha else f"HA: off, {state.why_off}")
    lines += expiry.format_expiry_dates(state.credentials)
    lines += guests
    lines += [f"note: {line}" for line in state.advice]
    return "\n".join(lines)


def _may_fail(state: ClusterState) -> str:
    counted = state.quorum
    return quorum.format_failure_tolerance(
        Votes(
            nodes=counted.nodes,
            online=counted.online,
            device=counted.device,
            tie_breaker="auto_tie_breaker" in counted.options,
            two_node="two_node" in counted.options,
            silent=not counted.device_votes,
        )
    )


def _fencing(state: FencingStatus) -> str:
    device = state.watchdog or "no watchdog"
    if not state.running:
        return f"off; {device}"
    return (
        f"{device}; resets after {state.watchdog_seconds} s, "
        f"counted as reset after {state.fencing_seconds} s"
    )


def read_fencing_obstacle(cluster: ClusterSnapshot) -> ProblemWithRemedy | None:
    """Return why HA is disabled in a cluster that has quorum. Raises TransientError."""
    return _find_fencing_obstacle(sbd.read_sbd_state(cluster), fencing.find_watchdog())


def read_view(cluster: ClusterSnapshot) -> PacemakerView | None:
    """Return Pacemaker's view, in which a node that runs only Corosync is offline."""
    return cluster.view and crm_mon.mark_corosync_only_nodes_offline(cluster.view, time.time())


def read_cluster(own: str, cluster: ClusterSnapshot) -> tuple[ClusterState, PacemakerView | None]:
    """Read the cluster's state, and return it with Pacemaker's view.

    Raises SlipwayError on a standalone node, and CommandFailed.
    """
    made = corosync_conf.require_corosync_conf()
    view = read_view(cluster)
    lost, voting = knet.read_failed_links(), bool(made.server and view) and is_device_voting()
    state = build_cluster_state(
        made,
        view,
        sbd.read_sbd_state(cluster),
        fencing.find_watchdog(),
        own,
        lost,
        device_votes=voting,
    )
    absent = describe_absent_nodes(cib.read_saved_records()) if list_offline_members(state) else ""
    advice = (*state.advice, *filter(None, [absent, describe_hostname_mismatch()]))
    fenced = crm_mon.find_recently_fenced(view, datetime.now(UTC)) if view else ()
    extra = {"credentials": expiry.read_expiry_dates(cluster), "advice": advice, "fenced": fenced}
    return state.model_copy(update=extra), view


def list_offline_members(state: ClusterState) -> tuple[str, ...]:
    """Return the names of the members that are not online."""
    return tuple(member.name for member in state.members if member.state != "online")
