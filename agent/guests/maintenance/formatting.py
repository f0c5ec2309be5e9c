"""Formats a drain plan for display."""

from __future__ import annotations

from agent.guests.maintenance.model import DrainPlan, DrainPlanRow


def format_drain_plan(made: DrainPlan) -> str:
    """Format the drain plan for display."""
    lines = [f"  {row.kind:9} {row.name:24} {_fate(row)}" for row in made.rows]
    return "\n".join([f"{made.node}:", *(lines or ["  no guest runs there"])])


def _fate(row: DrainPlanRow) -> str:
    if row.fate == "moves":
        how = "by live migration" if row.kind == "machine" else "with a restart"
        return f"moves to {row.node} {how}"
    if row.fate == "is shut down":
        return f"{row.fate}, and started again by: slipway maintenance off"
    return f"{row.fate}: {row.why}" if row.why else row.fate
