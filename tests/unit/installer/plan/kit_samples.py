"""Answer files with a kit."""

from __future__ import annotations

from datetime import UTC, datetime

from agent.cluster.kit import generate_cluster_kit


def list_nodes(count):
    return {f"node{n}": (f"192.0.2.{9 + n}",) for n in range(1, count + 1)}


def form(count):
    return {"mode": "form", "kit": generate_cluster_kit("lab", list_nodes(count), NOW).encode()}


def select(made, kind):
    return [action for action in made.actions if isinstance(action, kind)]


NOW = datetime(2027, 1, 1, tzinfo=UTC)
