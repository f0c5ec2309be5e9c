"""Violated placement rules, and a lack of spare capacity."""

from __future__ import annotations

from collections.abc import Iterator

from agent.ha.placement.status import PlacementStatus
from agent.monitoring.overview.model import Overview, Problem
from agent.monitoring.overview.problems.common import get_section_value


def evaluate_placement(found: Overview) -> Iterator[Problem]:
    """Yield the problems."""
    status = PlacementStatus.model_validate(get_section_value(found.cluster, "placement") or {})
    for each in status.violations:
        yield Problem(
            name=f"placement/rule/{each.rule}",
            level="warning" if each.strict else "info",
            what=f"a placement rule is violated: {each.what}",
            todo="slipway cluster balance",
        )
    if status.shortages:
        planned = get_section_value(found.cluster, "maintenance") or {}
        nodes = " or ".join(each.node for each in status.shortages)
        yield Problem(
            name="placement/capacity",
            level="info" if planned.get("nodes") or planned.get("leaving") else "warning",
            what=f"if {nodes} failed, not all HA-managed guests would fit on the other nodes",
            todo="slipway cluster placement",
        )
