"""The operations that show the whole cluster: its nodes, its problems and its events.

They poll the nodes' reports, which only root may request. The router limits them for a caller who
has roles only on pools or guests.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from typing import Any

from agent.access.rights import read_rights
from agent.access.scopes import ListScope, Visibility
from agent.cluster.names import local_node_name
from agent.core import event_log
from agent.core.caller import Role, current_caller
from agent.core.inotify import PathWatcher
from agent.core.operation import Request, operation
from agent.core.progress import report_output
from agent.core.request_fields import Open
from agent.core.scope import Scope
from agent.monitoring.cache import list_change_inputs
from agent.monitoring.overview.client import OverviewPoller
from agent.monitoring.overview.events import fetch_events, merge_events
from agent.monitoring.overview.model import Overview, Problem
from agent.monitoring.overview.visibility import keep_own_guests
from agent.runtime.dispatch import router

FOLLOW_SECONDS = 5


class EventsRequest(Request):
    """A positive `last` selects only that many of the newest events."""

    last: Open[int] = 0


@operation("overview", role=Role.VIEWER, changes=False, scope=ListScope(keep_own_guests))
def read_overview(_request: Request) -> Overview:
    """Poll every node once."""
    return OverviewPoller(local_node_name()).once()


def follow_overview(seconds: float) -> Iterator[Overview]:
    """Poll every node at this interval, and yield the overview whenever a report arrives.

    Other users than root get it from the node's service.
    """
    if current_caller().role is Role.ROOT:
        yield from OverviewPoller(local_node_name()).follow(seconds)
    while True:
        yield router.call(read_overview, Request())
        time.sleep(seconds)


@operation("overview.follow", role=Role.VIEWER, changes=False, scope=Scope())
def report_overview_changes(_request: Request) -> None:
    """Report each change of the overview as a line of JSON, until the client disconnects."""
    caller, shown = current_caller(), None
    changes = PathWatcher(list_change_inputs())
    for overview in OverviewPoller(local_node_name()).follow(FOLLOW_SECONDS, changes.read_changes):
        if caller.is_limited:
            overview = keep_own_guests(overview, Visibility(read_rights(), caller))
        current = overview.model_dump(mode="json")
        report_output(json.dumps(list(list_changes(shown, current)), separators=(",", ":")))
        shown = current


@operation("problems", role=Role.VIEWER, changes=False, scope=Scope())
def list_problems(request: Request) -> tuple[Problem, ...]:
    """List the cluster's problems, the most severe first."""
    is_limited = current_caller().is_limited
    return (router.call(read_overview, request) if is_limited else read_overview(request)).problems


@operation("events", role=Role.VIEWER, changes=False, scope=Scope())
def list_events(request: EventsRequest) -> list[dict[str, Any]]:
    """List the events of all nodes, oldest first, each with its node's name."""
    return _select_newest(merge_events(fetch_events()), request.last)


@operation("events.here", role=Role.VIEWER, changes=False, scope=Scope())
def list_local_events(request: EventsRequest) -> list[dict[str, Any]]:
    """List this node's events, oldest first."""
    rows = [event.model_dump() for event in event_log.read_events(time.time())]
    return _select_newest(rows, request.last)


def _select_newest(rows: list[dict[str, Any]], count: int) -> list[dict[str, Any]]:
    """A limited caller sees only the caller's own commands."""
    caller = current_caller()
    rows = [row for row in rows if not caller.is_limited or row["who"] == caller.name]
    return rows[-count:] if count > 0 else rows


def list_changes(old: Any, new: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[Any, ...]]:
    """Yield (path, value) for each new value in JSON data, and (path,) for each removed key.

    A list that differs is replaced as a whole. Pure.
    """
    if old == new:
        return
    if not (isinstance(old, dict) and isinstance(new, dict)):
        yield path, new
        return
    yield from (((*path, key),) for key in old if key not in new)
    for key, value in new.items():
        if key in old:
            yield from list_changes(old[key], value, (*path, key))
        else:
            yield (*path, key), value
