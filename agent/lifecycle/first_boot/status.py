"""The agent's status since the last boot.

/run/slipway/status.json, `slipway status` and the login banner show the same object. /run is empty
after a boot, so an earlier boot's "ready" is never reported.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Literal

from pydantic import ValidationError

from agent.core.files import write_atomically
from agent.core.model import Model
from agent.core.obstacle import ProblemWithRemedy
from agent.lifecycle.first_boot.journal import StepState
from agent.lifecycle.first_boot.plan import StepProgress

STATUS_PATH = Path("/run/slipway/status.json")

Stage = Literal["not started", "converging", "retrying", "waiting for operator", "failed", "ready"]
ClockState = Literal["synchronized", "not synchronized", "unknown"]


class StepStatus(Model):
    """The state of one step since the last boot.

    Attributes:
        reason: The error or note, in one line.
        acted: How often the step has changed the node since the installation.
        obstacle: The error of a failed attempt, with its hint in a separate field.
    """

    state: StepState
    reason: str
    seconds: float
    acted: int
    obstacle: ProblemWithRemedy | None = None


class NodeFacts(Model):
    """The node's identity. `address` and `web_url` are empty while it has no IP address."""

    fqdn: str
    address: str
    web_url: str
    kvm: Literal["present", "absent"]
    version: str


class AgentStatus(Model):
    """The agent's status.

    Attributes:
        ready: Every step is done.
        unmet: One line for each step that is not done.
        obstacle: The error that kept all steps from starting.
    """

    schema_version: Literal[1] = 1
    stage: Stage
    ready: bool
    unmet: tuple[str, ...]
    steps: dict[str, StepStatus] = {}
    node: NodeFacts | None = None
    clock: ClockState = "unknown"
    obstacle: ProblemWithRemedy | None = None


NOT_STARTED = AgentStatus(
    stage="not started",
    ready=False,
    unmet=("the agent has not started since the last boot",),
)


def determine_stage(progress: Mapping[str, StepProgress]) -> Stage:
    """Return the overall stage. The state that most needs an administrator takes precedence."""
    states = {step.state for step in progress.values()}
    if states <= {"done"}:
        return "ready"
    if any(step.state == "failed" and step.retry_at is None for step in progress.values()):
        return "failed"
    if "waiting" in states:
        return "waiting for operator"
    return "retrying" if "failed" in states else "converging"


def format_unmet_steps(progress: Mapping[str, StepProgress]) -> tuple[str, ...]:
    """One line for each step that is not done."""
    return tuple(
        f"{name}: {step.reason or step.state}"
        for name, step in progress.items()
        if step.state != "done"
    )


def publish(status: AgentStatus, path: Path) -> None:
    """Write the world-readable status file. Raises OSError."""
    write_atomically(path, status.model_dump_json(indent=2) + "\n", mode=0o644)


def load(path: Path) -> AgentStatus:
    """Read the status file. Returns `NOT_STARTED` if it is missing or invalid."""
    try:
        return AgentStatus.model_validate_json(path.read_bytes())
    except (FileNotFoundError, ValidationError):
        return NOT_STARTED
