"""The operations of `slipway maintenance`."""

from __future__ import annotations

import time
from contextlib import suppress
from typing import Literal

from agent.access.scopes import ListScope, Visibility
from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.registry import DRAIN_RULES
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.operation import Request, operation
from agent.core.progress import warn
from agent.core.request_fields import Open
from agent.core.wait import poll_until
from agent.guests import shutdown
from agent.ha.query import find_guest_claim
from agent.lifecycle.disk_encryption import read_encryption_status
from agent.lifecycle.maintenance import drain
from agent.lifecycle.maintenance.model import (
    DrainPlan,
    MaintenanceStatus,
    NodeMaintenance,
    parse_home_nodes,
    parse_maintenance_records,
)
from agent.lifecycle.maintenance.plan import check_drain_plan
from agent.lifecycle.maintenance.query import read_drain_plan
from agent.ownership.unavailable_nodes import parse_leaving_nodes
from agent.runtime.dispatch import router
from agent.storage.ceph.availability import check_node_may_stop
from agent.storage.drbd.availability import wait_until_node_may_stop

POLL_SECONDS = 2.0


class DrainPlanRequest(Request):
    """The member whose drain plan is wanted; by default, this node."""

    node: Open[str] = ""


class NodeRequest(Request):
    """A member."""

    node: str


class DrainRequest(NodeRequest):
    """A member to drain.

    Attributes:
        stay: Whether its guests stay on their new nodes afterwards.
        timeout: The seconds to wait until it is drained.
    """

    stay: bool = False
    timeout: float


class RuleRequest(Request):
    """What a drain does with a guest."""

    guest: str
    rule: Literal["move", "stop"]


def _check_member(node: str) -> str:
    names = [each.name for each in corosync_conf.require_corosync_conf().nodes]
    if node not in names:
        raise SlipwayError(
            f"{node} is not a member",
            hint=f"members are: {', '.join(names)}",
            code=ErrorCode.NOT_FOUND,
        )
    return node


def _keep_moved(found: MaintenanceStatus, visible: Visibility) -> object:
    away = {key: node for key, node in found.away.items() if visible.has_key(key)}
    return found.model_copy(update={"away": away})


def _keep_rows(found: DrainPlan, visible: Visibility) -> object:
    rows = tuple(row for row in found.rows if visible.has_guest(row.name, row.kind))
    return found.model_copy(update={"rows": rows})


@operation("maintenance.status", role=Role.VIEWER, changes=False, scope=ListScope(_keep_moved))
def read_maintenance_status(_request: Request, cluster: ClusterSnapshot) -> MaintenanceStatus:
    """Return the nodes in maintenance, and the guests that will return to them."""
    corosync_conf.require_corosync_conf()
    texts, now = cluster.texts(), int(time.time())
    return MaintenanceStatus(
        nodes={
            name: NodeMaintenance(state=one.state, since=one.time, stay=one.stay, why=one.why)
            for name, one in parse_maintenance_records(texts).items()
        },
        away=parse_home_nodes(texts),
        leaving={name: now - since for name, since in parse_leaving_nodes(texts).items()},
    )


@operation(
    "maintenance.table",
    role=Role.VIEWER,
    changes=False,
    locate=lambda request: request.node and _check_member(request.node),
    scope=ListScope(_keep_rows),
)
def read_drain_table(_request: DrainPlanRequest, cluster: ClusterSnapshot) -> DrainPlan:
    """Return what a drain would do with each guest of the node."""
    return read_drain_plan(local_node_name(), cluster)


@operation("maintenance.on", role=Role.ADMINISTRATOR, changes=True)
def turn_maintenance_on(request: DrainRequest) -> None:
    """Request a drain, and wait for it. The node does the work, also if the caller goes away."""
    node, shared = _check_member(request.node), Cib()
    # No guest can move to a node that is still resynchronising.
    wait_until_node_may_stop(node)
    check_drain_plan(router.call(read_drain_table, DrainPlanRequest(node=node)))
    check_node_may_stop(node)
    _warn_unless_unlockable(node)
    drain.enter_maintenance(node, shared, stay=request.stay)
    drain.start_maintenance_if_needed(local_node_name(), shared.texts())
    state = poll_until(
        lambda current: current is None or bool(current.why) or current.state == "empty",
        lambda: parse_maintenance_records(shared.texts()).get(node),
        request.timeout,
        POLL_SECONDS,
    )
    if state is None:
        raise SlipwayError(
            f"another command ended the maintenance of {node}", code=ErrorCode.CONFLICT
        )
    if state.why:
        raise SlipwayError(
            f"{node} could not be drained: {state.why}",
            hint=f"to retry: slipway maintenance on {node}; to end it: slipway maintenance off "
            f"{node}",
        )
    if state.state != "empty":
        raise TransientError(
            f"{node} is still draining after the timeout",
            hint=f"Draining continues. To end it, run: slipway maintenance off {node}",
        )


def _warn_unless_unlockable(node: str) -> None:
    """The maintenance may serve to repair the TPM, so this does not prevent it."""
    with suppress(SlipwayError, OSError):
        for problem in router.call(read_encryption_status, Request(), node).problems:
            warn(f"{node}: {problem.what}")


@operation("maintenance.off", role=Role.ADMINISTRATOR, changes=True)
def turn_maintenance_off(request: NodeRequest) -> None:
    """Return a node to service."""
    corosync_conf.require_corosync_conf()
    shared = Cib()
    drain.leave_maintenance(request.node, shared)
    drain.start_maintenance_if_needed(local_node_name(), shared.texts())


@operation("maintenance.rule", role=Role.ADMINISTRATOR, changes=True)
def save_drain_rule(request: RuleRequest, cluster: ClusterSnapshot) -> None:
    """Store whether draining migrates or stops a guest."""
    corosync_conf.require_corosync_conf()
    key, _ = find_guest_claim(request.guest, cluster)
    DRAIN_RULES[key].write(cluster, request.rule)


@operation("maintenance.work", role=Role.ROOT, changes=True)
def continue_maintenance(_request: Request) -> None:
    """Run this node's pending maintenance steps."""
    drain.run_maintenance(local_node_name())


@operation("maintenance.leave", role=Role.ROOT, changes=True)
def drain_stopping_node(_request: Request) -> None:
    """Migrate guests away, because the node is shutting down."""
    if local_daemons.is_cluster_configured():
        drain.drain_for_shutdown(local_node_name(), shutdown.read_shutdown_timeout())
