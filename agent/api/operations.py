"""The operations of the REST API itself."""

from __future__ import annotations

from agent import __version__
from agent.api import steps
from agent.api.steps import RunStepsRequest, StepsRequest
from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.tasks.model import Task


# The steps are the changes, so these two operations are neither restricted nor audited themselves.
@operation("api.task.start", role=Role.ANYONE, changes=False)
def start_steps_here(request: StepsRequest) -> Task:
    """Start a task on this node, if the caller may run all of its steps."""
    return steps.start_steps(request, run_steps_here)


@operation("api.task.run", role=Role.ROOT, changes=False)
def run_steps_here(request: RunStepsRequest) -> None:
    """Run the steps of a task."""
    steps.run_steps(request)


@operation("api.version", role=Role.ANYONE, changes=False)
def read_slipway_version(_request: Request) -> str:
    """Return the release that this node's service runs."""
    return __version__
