"""Fetches and merges the event logs of all nodes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from agent.cluster.names import local_node_name
from agent.monitoring.overview.client import OverviewPoller
from agent.monitoring.overview.model import NodeReport
from agent.monitoring.overview.transport import fetch


def fetch_events() -> dict[str, NodeReport]:
    """Fetch the event log of each node."""
    watch = OverviewPoller(local_node_name())
    watch.take("", watch.fetch("127.0.0.1", "cluster"))
    hosts = {name: host for name, (host, _) in watch.places().items() if name}
    with ThreadPoolExecutor(max_workers=64) as pool:
        asking = {name: pool.submit(fetch, host, "events") for name, host in hosts.items()}
        return {name: answer.result() for name, answer in asking.items()}


def merge_events(answers: Mapping[str, NodeReport]) -> list[dict[str, Any]]:
    """Merge the nodes' events, oldest first, and add the node's name to each.

    A node that reports no event log contributes nothing.
    """
    logs = ((node, answer.parts.get("events")) for node, answer in answers.items())
    rows: Iterable[dict[str, Any]] = (
        {**event, "node": node} for node, part in logs if part for event in part.value or ()
    )
    return sorted(rows, key=lambda event: float(event["time"]))
