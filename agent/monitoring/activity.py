"""Streams what is happening on the nodes, so that the web UI need not wait for its next poll."""

from __future__ import annotations

import time
from contextlib import ExitStack, closing, suppress
from contextvars import copy_context
from pathlib import Path
from threading import Thread

from agent.access.rights import read_rights
from agent.access.scopes import Visibility
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.store import digests
from agent.core import event_log
from agent.core.caller import Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.inotify import PathWatcher
from agent.core.lock import file_lock
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.core.progress import report_output
from agent.core.scope import Scope
from agent.guest_model.lxc.model import LXC_DIR
from agent.node import guest_lock
from agent.node.hypervisor import RUNNING_VMS
from agent.ownership.keys import make_guest_key
from agent.ownership.query import LIBVIRT_DEFINITIONS_DIR
from agent.runtime.dispatch import router
from agent.runtime.tasks.files import TaskFiles, list_folders
from agent.runtime.tasks.model import Task
from agent.runtime.tasks.operations import TaskListRequest, list_local_tasks

LAST_TASKS = 10
# The shortest and the longest time between two readings. A killed task changes no file.
PAUSE_SECONDS, POLL_SECONDS = 0.3, 10.0
RETRY_SECONDS = 5.0
# Each takes one of the connections that a member accepts from this node. Further pages only poll.
MAX_FOLLOWERS, SLOTS = 16, Path("/run/slipway/followers")
# A container that starts or stops, also by itself, creates or deletes a directory there.
CGROUPS = Path("/sys/fs/cgroup")


class Work(LenientModel):
    """What holds a guest's lock. `task` is an ID, if that is a task that the caller may see."""

    what: str
    task: str = ""


class NodeActivity(LenientModel):
    """A node's running and newest tasks, without their results.

    Attributes:
        busy: The work on each guest, by the guest's name.
        changes: Grows whenever a guest or a setting may have changed.
    """

    node: str
    tasks: tuple[Task, ...] = ()
    busy: dict[str, Work] = {}
    changes: int = 0


def read_activity(changes: int) -> NodeActivity:
    """Return what the caller may see of this node's activity."""
    tasks = list_local_tasks(TaskListRequest(last=LAST_TASKS))
    by_process = {TaskFiles(x.id).read_pid(): x.id for x in tasks if x.state == "running"}
    holders, caller = guest_lock.list_holders(), current_caller()
    if caller.is_limited:
        sees = Visibility(read_rights(), caller).has_key
        holders = {
            name: each
            for name, each in holders.items()
            if sees(make_guest_key("vm", name)) or sees(make_guest_key("container", name))
        }
    return NodeActivity(
        node=local_node_name(),
        tasks=tuple(each.model_copy(update={"result": None}) for each in tasks),
        busy={x: Work(what=what, task=by_process.get(y, "")) for x, (what, y) in holders.items()},
        changes=changes,
    )


@operation("activity.follow-local", role=Role.VIEWER, changes=False, scope=Scope())
def follow_node(_request: Request) -> None:
    """Report each new NodeActivity of this node as a line of JSON, until the client disconnects."""
    state = {event_log.FOLDER, digests.FOLDER, RUNNING_VMS, LIBVIRT_DEFINITIONS_DIR, LXC_DIR}
    state.add(CGROUPS)
    changes, shown = 0, None
    with closing(PathWatcher((*state, *list_folders(), guest_lock.FOLDER))) as watcher:
        while True:
            if (activity := read_activity(changes)) != shown:
                report_output((shown := activity).model_dump_json())
            time.sleep(PAUSE_SECONDS)
            changes += bool(watcher.wait(POLL_SECONDS) & state)


@operation("activity.follow", role=Role.VIEWER, changes=False, scope=Scope())
def follow_cluster(_request: Request) -> None:
    """Report each new NodeActivity of any member. One that does not respond has an empty one."""
    with _take_slot():
        _relay_members()


def _take_slot() -> ExitStack:
    def skip() -> None:
        raise BlockingIOError

    stack = ExitStack()
    for number in range(MAX_FOLLOWERS):
        with suppress(BlockingIOError):
            stack.enter_context(file_lock(SLOTS / str(number), skip))
            return stack
    raise SlipwayError("too many pages follow this node", code=ErrorCode.UNAVAILABLE)


def _relay_members() -> None:
    threads: dict[str, Thread] = {}
    while True:
        for node in {local_node_name(), *corosync_conf.list_node_names()}:
            if node not in threads or not threads[node].is_alive():
                # The thread needs the context, which holds the caller.
                threads[node] = Thread(target=copy_context().run, args=(_relay, node), daemon=True)
                threads[node].start()
        time.sleep(RETRY_SECONDS)


def _relay(node: str) -> None:
    with suppress(SlipwayError, OSError):
        router.call(follow_node, Request(), node)
    report_output(NodeActivity(node=node).model_dump_json())
