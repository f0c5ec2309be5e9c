"""Evaluates the reports and lists the problems, each with a suggested action. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from agent.cluster.pacemaker.configuration import NO_CLUSTER
from agent.core.obstacle import obstacle_of
from agent.overview.model import Answer, Overview, Problem
from agent.overview.problems.cluster import of_cluster
from agent.overview.problems.node import of_node
from agent.overview.problems.said import UNEVALUATED, obstacle, obstructed, value
from agent.overview.problems.upgrade import of_upgrade

__all__ = ["UNEVALUATED", "alone", "problems", "value"]

ORDER = {"danger": 0, "warning": 1, "info": 2}


def problems(found: Overview) -> tuple[Problem, ...]:
    """Return all problems, the most severe first."""
    detected = [*_isolate(of_cluster(found), "cluster"), *_isolate(of_upgrade(found), "upgrade")]
    for name, answer in found.nodes.items():
        detected += _isolate(of_node(name, answer, _state(found, name)), name, node=name)
    known = (value(found.cluster, "alerts") or {}).get("known", {})
    dated = (each.model_copy(update={"since": _since(known, each)}) for each in detected)
    return tuple(sorted(dated, key=lambda problem: ORDER[problem.level]))


def _isolate(source: Iterable[Problem], name: str, node: str = "") -> Iterator[Problem]:
    """An exception while one report is evaluated must not hide the problems of the others."""
    try:
        yield from source
    except Exception as error:
        prefix = f"the report of {name} cannot be evaluated: "
        yield obstructed(f"{name}{UNEVALUATED}", "warning", prefix, obstacle_of(error), node)


def _since(known: dict[str, Any], problem: Problem) -> float | None:
    """Return when the problem began, according to the notifier's state."""
    since: float | None = known.get(problem.name, {}).get("since")
    return since


def alone(cluster: Answer) -> bool:
    """Return whether this cluster report comes from a standalone node."""
    part = cluster.parts.get("cluster")
    return part is not None and obstacle(part.obstacle, part.error).what.startswith(NO_CLUSTER)


def _state(found: Overview, name: str) -> str:
    members = (value(found.cluster, "cluster") or {}).get("members", ())
    return next((str(one["state"]) for one in members if one["name"] == name), "")
