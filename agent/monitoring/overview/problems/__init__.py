"""Evaluates the reports and lists the problems, each with a suggested action. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from agent.cluster.pacemaker.corosync_conf import NO_CLUSTER
from agent.core.obstacle import describe_error_with_remedy
from agent.monitoring.overview.model import NodeReport, Overview, Problem
from agent.monitoring.overview.problems.backups import evaluate_saved_settings
from agent.monitoring.overview.problems.ceph import evaluate_ceph, list_covered_problems
from agent.monitoring.overview.problems.cluster import evaluate_cluster
from agent.monitoring.overview.problems.common import (
    EVALUATION_FAILED_SUFFIX,
    get_section_value,
    parse_structured_error,
    problem_from_obstacle,
)
from agent.monitoring.overview.problems.host_keys import evaluate_host_keys
from agent.monitoring.overview.problems.names import evaluate_names
from agent.monitoring.overview.problems.node import evaluate_node
from agent.monitoring.overview.problems.placement import evaluate_placement
from agent.monitoring.overview.problems.upgrade import evaluate_upgrade

__all__ = ["EVALUATION_FAILED_SUFFIX", "is_standalone", "find_problems", "get_section_value"]

LEVEL_ORDER = {"danger": 0, "warning": 1, "info": 2}


def find_problems(found: Overview) -> tuple[Problem, ...]:
    """Return all problems, the most severe first."""
    detected = [
        *_isolate(evaluate_cluster(found), "cluster"),
        *_isolate(evaluate_upgrade(found), "upgrade"),
        *_isolate(evaluate_names(found), "names"),
        *_isolate(evaluate_host_keys(found), "host-keys"),
        *_isolate(evaluate_placement(found), "placement"),
        *_isolate(evaluate_saved_settings(found), "settings"),
        *evaluate_ceph(found),
    ]
    for name, answer in found.nodes.items():
        detected += _isolate(evaluate_node(name, answer, _state(found, name)), name, node=name)
    covered = list_covered_problems(found)
    detected = [each for each in detected if each.name not in covered]
    known = (get_section_value(found.cluster, "alerts") or {}).get("known", {})
    dated = (each.model_copy(update={"since": _since(known, each)}) for each in detected)
    return tuple(sorted(dated, key=lambda problem: LEVEL_ORDER[problem.level]))


def _isolate(source: Iterable[Problem], name: str, node: str = "") -> Iterator[Problem]:
    """An exception while one report is evaluated must not hide the problems of the others."""
    try:
        yield from source
    except Exception as error:
        prefix = f"the report of {name} cannot be evaluated: "
        yield problem_from_obstacle(
            f"{name}{EVALUATION_FAILED_SUFFIX}",
            "warning",
            prefix,
            describe_error_with_remedy(error),
            node,
        )


def _since(known: dict[str, Any], problem: Problem) -> float | None:
    """Return when the problem began, according to the notifier's state."""
    since: float | None = known.get(problem.name, {}).get("since")
    return since


def is_standalone(cluster: NodeReport) -> bool:
    """Return whether this cluster report comes from a standalone node."""
    part = cluster.parts.get("cluster")
    return part is not None and parse_structured_error(part.obstacle, part.error).what.startswith(
        NO_CLUSTER
    )


def _state(found: Overview, name: str) -> str:
    members = (get_section_value(found.cluster, "cluster") or {}).get("members", ())
    return next((str(one["state"]) for one in members if one["name"] == name), "")
