"""The operations that show the whole cluster: its nodes, its problems and its events.

They only poll the nodes' reports or read public files, so any account can call them directly.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Any

from agent.cluster.names import local_node_name
from agent.core import event_log
from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.overview.client import OverviewPoller
from agent.overview.events import fetch_events, merge_events
from agent.overview.model import Overview, Problem


class EventsRequest(Request):
    """A positive `last` selects only that many of the newest events."""

    last: int = 0


@operation("overview", role=Role.ANYONE, changes=False)
def read_overview(_request: Request) -> Overview:
    """Poll every node once."""
    return OverviewPoller(local_node_name()).once()


def follow_overview(seconds: float) -> Iterator[Overview]:
    """Poll every node at this interval, and yield the overview whenever a report arrives."""
    return OverviewPoller(local_node_name()).follow(seconds)


@operation("problems", role=Role.ANYONE, changes=False)
def list_problems(request: Request) -> tuple[Problem, ...]:
    """List the cluster's problems, the most severe first."""
    return read_overview(request).problems


@operation("events", role=Role.ANYONE, changes=False)
def list_events(request: EventsRequest) -> list[dict[str, Any]]:
    """List the events of all nodes, oldest first, each with its node's name."""
    return _select_newest(merge_events(fetch_events()), request.last)


@operation("events.here", role=Role.ANYONE, changes=False)
def list_local_events(request: EventsRequest) -> list[dict[str, Any]]:
    """List this node's events, oldest first."""
    rows = [event.model_dump() for event in event_log.read_events(time.time())]
    return _select_newest(rows, request.last)


def _select_newest(rows: list[dict[str, Any]], count: int) -> list[dict[str, Any]]:
    return rows[-count:] if count > 0 else rows
