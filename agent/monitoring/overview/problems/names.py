"""Names that stand for two guests, or for none."""

from __future__ import annotations

from collections.abc import Iterator

from agent.monitoring.overview.model import Overview, Problem
from agent.monitoring.overview.problems.common import get_section_value


def evaluate_names(found: Overview) -> Iterator[Problem]:
    """Yield each problem once, although every member reports it."""
    reports = [get_section_value(answer, "names") or {} for answer in found.nodes.values()]
    for name in sorted({name for each in reports for name in each.get("shared", ())}):
        yield Problem(
            name=f"guest/{name}/name",
            level="warning",
            what=f"a VM and a container are named {name}, so they share a firewall and schedules",
            todo=f"slipway container rename {name} NEW",
        )
    unknown = {job: names for each in reports for job, names in each.get("unknown", {}).items()}
    for job, names in sorted(unknown.items()):
        yield Problem(
            name=f"schedule/{job}/guests",
            level="warning",
            what=f"the backup schedule {job} names guests that do not exist: {', '.join(names)}",
            todo=f"slipway backup job set {job} --help",
        )
