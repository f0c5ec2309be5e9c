"""The operations that combine the answers of all members."""

from __future__ import annotations

from agent.cluster.pacemaker import corosync_conf
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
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

READ_ONLY_REPOSITORIES = "read-only-repositories"
POOL_FIREWALLS = "pool-firewalls"
GROWING_GROUPS = "growing-groups"
LARGE_SECTIONS = "large-sections"
BMC_FENCING = "bmc-fencing"
DEVICE_MAPPINGS = "device-mappings"
TASK_WARNINGS = "task-warnings"
FIREWALL_EXCEPTIONS = "firewall-exceptions"
JOBS_IN_CONFIGURATION = "jobs-in-configuration"
PLACEMENT, CANDIDATE_NODES = "placement", "candidate-nodes"
# Each storage type that 0.3.0 lacks is a feature of that name.
NEW_STORAGE_TYPES = ("cephfs", "drbd")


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
    """List the shared settings that this release can read, and that an earlier one cannot."""
    # These are used without being asked for, so a rollback must no longer be possible.
    automatic = LARGE_SECTIONS, CANDIDATE_NODES, FIREWALL_EXCEPTIONS, JOBS_IN_CONFIGURATION
    lasting = () if ROLLBACK_SNAPSHOT_MARKER.exists() else automatic
    requested = READ_ONLY_REPOSITORIES, POOL_FIREWALLS, GROWING_GROUPS, BMC_FENCING, DEVICE_MAPPINGS
    return *requested, PLACEMENT, TASK_WARNINGS, *NEW_STORAGE_TYPES, *lasting


def list_members_without(feature: str) -> list[str]:
    """Return the responding members whose release lacks a feature."""
    nodes, lacking = corosync_conf.list_node_names(), []
    for node, answer in call_in_parallel(list_features, Request(), nodes).items():
        try:
            lacking += [] if feature in answer.result() else [node]
        except SlipwayError as error:
            lacking += [node] if error.code is ErrorCode.NOT_FOUND else []
    return sorted(lacking)


def have_all_members(feature: str) -> bool:
    """Return whether every member responds, and has a feature."""
    if not (nodes := corosync_conf.list_node_names()):
        return feature in list_features(Request())
    answers = call_in_parallel(list_features, Request(), nodes).values()
    return all(not each.exception() and feature in each.result() for each in answers)
