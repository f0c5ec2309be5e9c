"""The operations that read the usage history of a guest or a node."""

from __future__ import annotations

import time
from collections.abc import Collection
from functools import partial
from typing import Annotated

from pydantic import Field

from agent.access.references import find_guest_key, list_existing_keys, read_definition
from agent.access.scopes import GuestScope
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request, operation
from agent.core.request_fields import Open
from agent.guests.model import GuestName
from agent.monitoring.background import Reading
from agent.monitoring.inventory.collection import read_membership
from agent.monitoring.usage import files
from agent.monitoring.usage.identity import name_history
from agent.monitoring.usage.model import RESOLUTIONS, History, Period, Point, merge_points
from agent.ownership.keys import SUFFIXES, GuestKind, make_guest_key
from agent.ownership.owner import list_members
from agent.runtime.dispatch import router

# A member that Corosync lists as offline is not asked at all.
MEMBER_SECONDS = 2.0


class GuestHistoryRequest(Request):
    """Names a guest. The kind is needed only if a VM and a container have the name."""

    name: Open[GuestName]
    kind: Open[GuestKind | None] = None
    period: Open[Period] = "hour"


class NodeHistoryRequest(Request):
    """Names a member; by default, this node."""

    node: str = ""
    period: Period = "hour"


class PointsRequest(Request):
    """Names a history file, and the end of the period."""

    history: Annotated[str, Field(pattern=r"^[a-z0-9-]{1,64}$")]
    period: Period
    end: Annotated[int, Field(ge=10**9, lt=2**32)]


@operation("usage.guest", role=Role.VIEWER, changes=False, scope=GuestScope(None))
def read_guest_history(request: GuestHistoryRequest) -> History:
    """Read a guest's history from all members, because it may have run on any of them."""
    keys = [make_guest_key(kind, request.name) for kind in SUFFIXES if request.kind in (None, kind)]
    known = {key: text for key in keys if (text := read_definition(key))}
    if len(known) != 1:
        # This raises the error, unless the guest is so new that this node has no copy of it.
        word = f"{request.kind}/{request.name}" if request.kind else request.name
        find_guest_key(word, list_existing_keys())
        return _collect("", request.period, ())
    history = name_history(*known.popitem())
    return _collect(history, request.period, list_members() or {local_node_name()})


@operation("usage.node", role=Role.VIEWER, changes=False)
def read_node_history(request: NodeHistoryRequest) -> History:
    """Read a node's history, which only that node has."""
    node = request.node or local_node_name()
    if node not in {local_node_name(), *list_members()}:
        raise SlipwayError(
            f"{node} is not a member of this node's cluster",
            hint="See: slipway cluster status",
            code=ErrorCode.NOT_FOUND,
        )
    return _collect(files.NODE_HISTORY, request.period, [node])


@operation("usage.points", role=Role.VIEWER, changes=False)
def read_local_points(request: PointsRequest) -> tuple[Point, ...]:
    """Read the part of a history that this node has recorded."""
    return files.read_points(request.history, request.period, request.end)


def _collect(history: str, period: Period, nodes: Collection[str]) -> History:
    step, count = RESOLUTIONS[period].seconds, RESOLUTIONS[period].points
    end = int(time.time()) // step * step
    online = read_membership(corosync_conf.read_corosync_conf())[0].intersection(nodes)
    readings = {}
    for node in online:
        request = PointsRequest(history=history, period=period, end=end)
        call = partial(router.call, read_local_points, request, node)
        readings[node] = Reading(call, MEMBER_SECONDS)
    parts = {node: part for node, each in readings.items() if (part := each.wait()) is not None}
    if len(nodes) == 1 and readings and (error := readings.popitem()[1].error):
        raise error
    return History(
        start=end - step * count,
        end=end,
        step=step,
        points=merge_points(point for part in parts.values() for point in part),
        missing=tuple(sorted(set(nodes) - parts.keys())),
    )
