"""The operations that combine the answers of all members."""

from __future__ import annotations

from agent.cluster.pacemaker import corosync_conf
from agent.core.caller import Role
from agent.core.errors import SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.node.config import ROLLBACK_SNAPSHOT_MARKER
from agent.runtime.dispatch.router import call_in_parallel
from agent.runtime.tasks.model import Task
from agent.runtime.tasks.operations import (
    OWN_TASKS,
    TaskListRequest,
    list_local_tasks,
    select_tasks,
)

TASK_WARNINGS = "task-warnings"
FIREWALL_EXCEPTIONS = "firewall-exceptions"
JOBS_IN_CONFIGURATION = "jobs-in-configuration"
# A member has the first from 0.5.0 on, and the second once it cannot return to tunnelled ports.
ONE_CHANNEL, ONLY_ONE_CHANNEL = "one-channel", "only-one-channel"
# The previous release refuses a setting if a member does not list its feature.
_ASKED_BY_PREVIOUS_RELEASE = (
    *("read-only-repositories", "pool-firewalls", "growing-groups", "large-sections"),
    *("bmc-fencing", "device-mappings", "placement", "candidate-nodes", "cephfs", "drbd"),
)


class TaskList(LenientModel):
    """The cluster's tasks, oldest first, and the reason for each node whose tasks are missing."""

    tasks: tuple[Task, ...]
    errors: dict[str, str] = {}


@operation("task.list", role=Role.VIEWER, changes=False, scope=OWN_TASKS)
def list_tasks(request: TaskListRequest) -> TaskList:
    """List the tasks of all members, which are queried in parallel."""
    nodes = corosync_conf.list_node_names() or ("",)
    tasks: list[Task] = []
    errors = {}
    for node, answer in call_in_parallel(list_local_tasks, request, nodes).items():
        try:
            tasks += answer.result()
        except SlipwayError as error:
            errors[node] = error.message
    return TaskList(tasks=select_tasks(tasks, request.last), errors=errors)


@operation("node.features", role=Role.VIEWER, changes=False)
def list_features(_request: Request) -> tuple[str, ...]:
    """List the shared settings that this release can read, for the other members."""
    # These are used without being asked for, so a rollback must no longer be possible.
    automatic = FIREWALL_EXCEPTIONS, JOBS_IN_CONFIGURATION, ONLY_ONE_CHANNEL
    lasting = () if ROLLBACK_SNAPSHOT_MARKER.exists() else automatic
    return *_ASKED_BY_PREVIOUS_RELEASE, TASK_WARNINGS, ONE_CHANNEL, *lasting


def have_all_members(feature: str) -> bool:
    """Return whether every member responds, and has a feature."""
    if not (nodes := corosync_conf.list_node_names()):
        return feature in list_features(Request())
    answers = call_in_parallel(list_features, Request(), nodes).values()
    return all(not each.exception() and feature in each.result() for each in answers)
