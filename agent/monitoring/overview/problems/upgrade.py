"""Problems that block a rolling upgrade."""

from __future__ import annotations

from collections.abc import Iterator

from agent.monitoring.overview.model import Overview, Problem
from agent.monitoring.overview.problems.common import get_section_value

RESUME_COMMAND = "slipway upgrade resume"


def evaluate_upgrade(found: Overview) -> Iterator[Problem]:
    """Yield problems for nodes whose upgrade failed, and for a paused upgrade."""
    state = get_section_value(found.cluster, "upgrade") or {}
    nodes, release = state.get("nodes", {}), state.get("release")
    for node, progress in nodes.items():
        if progress["step"] == "failed":
            yield Problem(
                name=f"{node}/upgrade",
                level="warning",
                what=f"{node} failed to upgrade to release {release}: {progress['why']}",
                todo=f"fix the cause, then run: {RESUME_COMMAND}; "
                f"to skip it: {RESUME_COMMAND} --skip {node}",
                node=node,
            )
    steps = {progress["step"] for progress in nodes.values()}
    if state.get("pause") and steps == {"done", "waiting"}:
        what = f"the upgrade to release {release} is paused"
        yield Problem(name="cluster/upgrade", level="info", what=what, todo=RESUME_COMMAND)
