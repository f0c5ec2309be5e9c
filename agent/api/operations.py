"""The operations of the REST API itself."""

from __future__ import annotations

from agent import __version__
from agent.api import listener, steps
from agent.api.inventory import announce_change
from agent.api.listener import SECTION
from agent.api.model import ApiSettings, ApiStatus
from agent.api.steps import RunStepsRequest, StepsRequest
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.configuration import Change, change_section, read_section
from agent.core.caller import Role
from agent.core.cancellation import uninterruptible
from agent.core.errors import SlipwayError
from agent.core.operation import ChangeRequest, Request, operation
from agent.runtime.dispatch.router import call_in_parallel
from agent.runtime.tasks.model import Task


@operation("api.enable", role=Role.ADMINISTRATOR, changes=True)
def enable_api(request: ChangeRequest) -> Change:
    """Open the API's port on all nodes."""
    settings, summary = ApiSettings(enabled=True), "enable the API"
    return change_section(SECTION, lambda _old: settings, dry_run=request.dry_run, summary=summary)


@operation("api.disable", role=Role.ADMINISTRATOR, changes=True)
def disable_api(request: ChangeRequest) -> Change:
    """Close the API's port on all nodes. Tokens and running tasks remain."""
    settings, summary = ApiSettings(enabled=False), "disable the API"
    return change_section(SECTION, lambda _old: settings, dry_run=request.dry_run, summary=summary)


@operation("api.status.here", role=Role.VIEWER, changes=False)
def read_service_state(_request: Request) -> str:
    """Return the state of the API's unit on this node."""
    return listener.read_state()


@operation("api.status", role=Role.VIEWER, changes=False)
def read_api_status(request: Request) -> ApiStatus:
    """Return the setting, and the state on all members, which are queried in parallel."""
    names = corosync_conf.list_node_names() or (local_node_name(),)
    nodes, errors = {}, {}
    for name, answer in call_in_parallel(read_service_state, request, names).items():
        try:
            nodes[name] = answer.result()
        except SlipwayError as error:
            errors[name] = error.message
    return ApiStatus(enabled=read_section(SECTION).enabled, nodes=nodes, errors=errors)


# The steps are the changes, so these two operations are neither restricted nor audited themselves.
@operation("api.task.start", role=Role.ANYONE, changes=False)
def start_steps_here(request: StepsRequest) -> Task:
    """Start a task on this node, if the caller may run all of its steps."""
    return steps.start_steps(request, run_steps_here)


@operation("api.task.run", role=Role.ROOT, changes=False)
def run_steps_here(request: RunStepsRequest) -> None:
    """Run the steps of a task. Every node's lists show their effect before the task ends."""
    try:
        steps.run_steps(request)
    finally:
        with uninterruptible():
            announce_change()


@operation("api.version", role=Role.ANYONE, changes=False)
def read_slipway_version(_request: Request) -> str:
    """Return the release that this node's service runs."""
    return __version__
