"""Publishes each change of the agent's progress in the status file and the login banner."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.lifecycle.first_boot import banner
from agent.lifecycle.first_boot import facts as node
from agent.lifecycle.first_boot import status
from agent.lifecycle.first_boot.journal import StepJournal
from agent.lifecycle.first_boot.plan import StepProgress
from agent.node import clock
from agent.node.config import NodeConfig


def build_status(progress: Mapping[str, StepProgress], journal: StepJournal) -> status.AgentStatus:
    """Build the status from the steps' progress, without the node's facts."""
    stage = status.determine_stage(progress)
    return status.AgentStatus(
        stage=stage,
        ready=stage == "ready",
        unmet=status.format_unmet_steps(progress),
        steps={
            name: status.StepStatus(
                state=step.state,
                reason=step.reason,
                seconds=round(step.seconds, 3),
                acted=journal.record(name).acted,
                obstacle=step.obstacle,
            )
            for name, step in progress.items()
        },
    )


class StatusReporter:
    """Publishes the status of one run.

    The node's facts are read until its address is known, and once more when it is ready.
    """

    def __init__(
        self,
        config: NodeConfig,
        journal: StepJournal,
        status_path: Path,
        banner_path: Path,
        tell: Callable[[status.AgentStatus], None] = lambda _: None,
    ) -> None:
        """`tell` is called with every published status."""
        self.config = config
        self.journal = journal
        self.status_path = status_path
        self.banner_path = banner_path
        self.tell = tell
        self.status = status.NOT_STARTED

    def changed(self, progress: Mapping[str, StepProgress]) -> None:
        """Publish this progress. Raises OSError, ToolMissing."""
        now = build_status(progress, self.journal)
        facts = self.status.node
        if facts is None or not facts.address or now.ready:
            facts = node.read_node_facts(self.config.fqdn, self.config.management_interface)
        self.status = now.model_copy(
            update={"node": facts, "clock": _clock() if now.ready else "unknown"}
        )
        status.publish(self.status, self.status_path)
        banner.write_banner(self.status, self.banner_path)
        self.tell(self.status)


def _clock() -> status.ClockState:
    try:
        return "synchronized" if clock.is_synchronized() else "not synchronized"
    except SlipwayError:
        return "unknown"
