"""One run of the agent, from its lock to its exit status."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.lock import file_lock
from agent.core.obstacle import describe_error_with_remedy
from agent.lifecycle.first_boot import banner, journal, status
from agent.lifecycle.first_boot.converge import StepRunner
from agent.lifecycle.first_boot.plan import StepProgress
from agent.lifecycle.first_boot.report import StatusReporter
from agent.lifecycle.first_boot.steps import build_steps
from agent.lifecycle.first_boot.webhook import open_webhook
from agent.node import config, stack
from agent.node.disk import install_marker

LOCK_PATH = Path("/run/slipway/agent.lock")
# systemd restarts the unit after TRY_AGAIN, but not after OPERATOR_NEEDED.
READY, TRY_AGAIN, OPERATOR_NEEDED = 0, 3, 4

log = logging.getLogger(__name__)


def converge_node() -> int:
    """Run the agent once and return its exit status. Raises SlipwayError if it is running."""
    with agent_lock(LOCK_PATH):
        log.info("started")
        try:
            install_marker.clear_markers()
        except SlipwayError as error:
            log.warning("the unfinished-installation marker could not be removed: %s", error)
        try:
            settings = config.load(config.PATH)
            steps = build_steps(settings, stack.load(stack.PATH))
        except SlipwayError as error:
            obstacle = describe_error_with_remedy(error)
            log.error("failed: %s", obstacle)
            ended = status.AgentStatus(
                stage="failed", ready=False, unmet=(str(obstacle),), obstacle=obstacle
            )
            status.publish(ended, status.STATUS_PATH)
            return OPERATOR_NEEDED
        memory = journal.StepJournal(journal.JOURNAL_PATH)
        with open_webhook() as hook:
            listeners = [hook.tell] if hook else []
            reporter = StatusReporter(
                settings, memory, status.STATUS_PATH, banner.BANNER_PATH, *listeners
            )
            progress = StepRunner(steps, memory, reporter.changed).converge()
            code = report_outcome(progress, reporter.status)
        return code


def report_outcome(progress: Mapping[str, StepProgress], reached: status.AgentStatus) -> int:
    """Log the result of the run and return the exit status."""
    if reached.ready:
        log.info("ready %s", reached.node.web_url if reached.node else "")
        return READY
    log.error("not ready: %s", "; ".join(reached.unmet))
    retrying = any(
        step.state == "failed" and step.retry_at is not None for step in progress.values()
    )
    return TRY_AGAIN if retrying else OPERATOR_NEEDED


@contextmanager
def agent_lock(lock: Path) -> Iterator[None]:
    """Hold the agent's lock. Raises SlipwayError when another agent holds it."""

    def refuse() -> None:
        raise SlipwayError(
            "the agent is running already", hint="Check its progress with: slipway status"
        )

    with file_lock(lock, refuse):
        yield
