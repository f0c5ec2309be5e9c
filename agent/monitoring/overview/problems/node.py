"""Problems in a node's own report."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from pydantic import ValidationError

from agent.configuration.model import NodeStatus
from agent.core.obstacle import describe_error_with_remedy
from agent.monitoring.health.model import HealthReport
from agent.monitoring.overview.model import AlertLevel, NodeReport, Problem
from agent.monitoring.overview.problems.backups import evaluate_backups
from agent.monitoring.overview.problems.common import (
    EVALUATION_FAILED_SUFFIX,
    classify_usage,
    get_section_value,
    parse_structured_error,
    problem_from_obstacle,
)
from agent.monitoring.overview.problems.health import evaluate_health


def evaluate_node(node: str, answer: NodeReport, state: str) -> Iterator[Problem]:
    """Yield a node's problems. `state` is its membership state, or "" if that is unknown."""
    if answer.error:
        # An offline node is already reported from Pacemaker's status.
        if state in ("", "online"):
            what = f"{node} {answer.error}"
            yield Problem(name=f"{node}/member", level="warning", what=what, node=node)
        return
    for name, part in answer.parts.items():
        if part.error:
            why = parse_structured_error(part.obstacle, part.error)
            yield problem_from_obstacle(f"{node}/{name}", "warning", f"{node}: ", why, node)
    status = get_section_value(answer, "status") or {}
    yield from _evaluate_agent(node, status)
    try:
        health = HealthReport.model_validate(get_section_value(answer, "health") or {})
    except ValidationError as error:
        health, why = HealthReport(), describe_error_with_remedy(error)
        yield problem_from_obstacle(
            f"{node}/health{EVALUATION_FAILED_SUFFIX}", "warning", f"{node}: ", why, node
        )
    yield from evaluate_health(node, health)
    # Without a clock check, fall back to the agent's single check at boot.
    if health.clock is None and status.get("clock") == "not synchronized":
        yield Problem(
            name=f"{node}/clock",
            level="warning",
            what=f"{node}: the clock is not synchronized",
            todo="chronyc sources",
            node=node,
        )
    yield from evaluate_backups(node, answer)
    for storage in (get_section_value(answer, "storages") or {}).get("storages", ()):
        yield from _evaluate_storage(node, storage)
    yield from _evaluate_convergence(node, answer)


def _evaluate_convergence(node: str, answer: NodeReport) -> Iterator[Problem]:
    applied = NodeStatus.model_validate(get_section_value(answer, "configuration") or {})
    if unapplied := applied.list_problems():
        more = f" (and {len(unapplied) - 1} more)" if unapplied[1:] else ""
        yield Problem(
            name=f"{node}/unapplied",
            level="warning",
            what=f"{node}: a part of the configuration is not applied: {unapplied[0]}{more}",
            todo="slipway config status",
            node=node,
        )
    differences = (get_section_value(answer, "reconcilers") or {}).get("differences", ())
    for name, each in {x["name"]: x for x in differences if x["is_lasting"]}.items():
        yield Problem(
            name=f"{node}/reconcile/{name}",
            level="warning",
            what=f"{node}: the reconciler {name} does not succeed: {each['reason']}",
            todo=f"slipway reconcile run {name}",
            node=node,
        )


def _evaluate_agent(node: str, status: dict[str, Any]) -> Iterator[Problem]:
    """`status` is the output of `slipway status --json`."""
    level: AlertLevel = "danger" if status.get("stage") == "failed" else "warning"
    steps = status.get("steps", {})
    for line in () if steps else status.get("unmet", ()):
        why = parse_structured_error(status.get("obstacle"), line)
        yield problem_from_obstacle(f"{node}/agent", level, f"{node}: ", why, node)
    for step, progress in steps.items():
        # A pending step only waits for another step, which is reported instead.
        if progress["state"] not in ("done", "pending"):
            why = parse_structured_error(
                progress.get("obstacle"), progress["reason"] or progress["state"]
            )
            worst: AlertLevel = "danger" if progress["state"] == "waiting" else level
            # First attempts are normal during every boot.
            if progress["state"] == "in progress" and not progress.get("obstacle"):
                worst = "info"
            yield problem_from_obstacle(
                f"{node}/agent/{step}", worst, f"{node}: {step}: ", why, node
            )


def _evaluate_storage(node: str, storage: dict[str, Any]) -> Iterator[Problem]:
    name, what = f"{node}/storage/{storage['name']}", f"{node}: the storage {storage['name']}"
    if not storage["in_use"]:
        what = f"{what} is not connected"
        yield Problem(name=name, level="warning", what=what, todo="slipway status", node=node)
        return
    yield from _evaluate_space(
        f"{name}/space",
        node,
        what,
        (storage["used_bytes"], storage["capacity_bytes"]),
        "delete unused data or move disks; guests on a full storage are paused",
    )
    yield from _evaluate_space(
        f"{name}/metadata",
        node,
        f"{what}: the metadata of its thin pool",
        (storage.get("metadata_used_bytes", 0), storage.get("metadata_bytes", 0)),
        "delete snapshots, or run: lvextend --poolmetadatasize +1G GROUP/POOL",
    )


def _evaluate_space(
    name: str, node: str, what: str, usage: tuple[int, int], todo: str
) -> Iterator[Problem]:
    """`usage` is the used and the total size."""
    if full := classify_usage(*usage):
        level, share = full
        yield Problem(name=name, level=level, what=f"{what} is {share}", todo=todo, node=node)
