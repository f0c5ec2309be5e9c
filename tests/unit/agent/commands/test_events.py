"""What all members remember, in one list."""

from __future__ import annotations

from agent.commands.events import format_event
from agent.monitoring.overview.events import merge_events
from agent.monitoring.overview.model import NodeReport, ReportSection


def answer(*rows: dict[str, object]) -> NodeReport:
    return NodeReport(parts={"events": ReportSection(value=list(rows))})


def test_members_remember_together() -> None:
    done = {"time": 2.0, "kind": "done", "what": "slipway guest stop machine web", "who": "anna"}
    wrong = {"time": 1.0, "kind": "danger", "what": "node3 is offline", "who": ""}
    older = NodeReport(error="does not answer")
    rows = merge_events({"node1": answer(done), "node2": answer(wrong), "node3": older})
    assert [row["node"] for row in rows] == ["node2", "node1"]
    said = [format_event(row).partition("  ")[2] for row in rows]
    assert said == [
        "node2  critical: node3 is offline",
        "node1  anna: slipway guest stop machine web",
    ]
