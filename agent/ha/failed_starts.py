"""Lets Pacemaker try a guest again that could start nowhere."""

from __future__ import annotations

from agent.cluster.pacemaker.crm_mon import parse_failed_starts
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, command


def plan_retry(resource: str, cluster: ClusterSnapshot) -> tuple[Command, ...]:
    """Plan to clear such failures, which would bar a start for ten minutes."""
    has_failed = resource in parse_failed_starts(cluster.status)
    return (command("crm_resource", "--cleanup", "--resource", resource),) if has_failed else ()
