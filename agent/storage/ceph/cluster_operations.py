"""The operations of `slipway ceph` that change a cluster that is set up."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Annotated

from pydantic import Field, IPvAnyNetwork

from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import ChangeRequest, Plan, operation
from agent.core.progress import report_note, report_output, warn
from agent.core.request_fields import Option
from agent.storage.ceph import (
    availability,
    client,
    monitors,
    plan,
    pools,
    query,
    rolling,
    sync,
    tuning,
)
from agent.storage.ceph.coordination import update_settings
from agent.storage.ceph.model import FILE_STORAGE, FILE_STORAGE_NAME, STATUS_HINT, Members
from agent.storage.ceph.osd_operations import DeviceClass, locate_server

MONITOR_COUNTS = (3, 5, 7)
# What a step does, and the function that does it.
Step = tuple[str, Callable[[], object]]


class SetRequest(ChangeRequest):
    """New settings; None leaves one unchanged."""

    profile: Annotated[
        tuning.Profile | None,
        Option("fast notices a failure after 5 s instead of 20 s, and needs SSDs and 10 Gbit/s"),
    ] = None
    monitors: Annotated[
        Annotated[tuple[str, ...], Field(max_length=max(MONITOR_COUNTS))] | None,
        Option("3, 5 or 7 nodes that run a monitor", "NODE,...", empty=("auto",)),
    ] = None
    device_class: Annotated[
        DeviceClass | None,
        Option("move the storage `cluster` to the disks of this class", "CLASS", name="class"),
    ] = None
    network: Annotated[
        IPvAnyNetwork | None, Option("move Ceph's traffic to this network", "CIDR")
    ] = None


class RotateRequest(ChangeRequest):
    """Which keys are replaced besides those of the daemons and the administrator."""

    guest_key: Annotated[
        bool, Option("also replace the key of the guests' disks, while those guests are stopped")
    ] = False


def _run_steps(steps: list[Step], *, dry_run: bool) -> Plan:
    for text, run in [] if dry_run else steps:
        report_note(text)
        run()
    return Plan(commands=tuple(f"# {text}" for text, _ in steps if dry_run))


def _with_ceph(function: Callable[..., object], *arguments: object) -> None:
    with client.connect() as ceph:
        function(ceph, *arguments)


def _refuse(reason: str, field: str, hint: str | None = None) -> SlipwayError:
    return SlipwayError(reason, hint=hint, code=ErrorCode.INVALID, field=field)


@operation("ceph.set", role=Role.ADMINISTRATOR, changes=True, task=True, locate=locate_server)
def change_settings(request: SetRequest) -> Plan:
    """Change Ceph's profile, monitors, device class or network. All are checked first."""
    members, steps = query.read_members(), list[Step]()
    members.require_cluster()
    if request.profile:
        write = partial(_with_ceph, tuning.write_profile, request.profile)
        steps.append((f"use the profile {request.profile}", write))
    if request.monitors is not None:
        steps += _plan_monitors(members, request.monitors)
    if request.device_class:
        _check_class(request.device_class)
        move = partial(_with_ceph, pools.limit_to_class, request.device_class)
        steps.append((f"move the data to the {request.device_class} disks", move))
    if request.network:
        addresses = ", ".join(rolling.check_network(members, str(request.network)).values())
        move = partial(rolling.move_network, members, str(request.network))
        steps.append((f"move Ceph to {addresses}", move))
    if not steps:
        raise _refuse("no setting is given", "", "See: slipway ceph set --help")
    return _run_steps(steps, dry_run=request.dry_run)


def _plan_monitors(members: Members, wanted: tuple[str, ...]) -> Iterator[Step]:
    def place(nodes: tuple[str, ...]) -> None:
        update_settings(monitors=nodes)
        rolling.wait_for("the monitors", rolling.explain_unsettled_monitors)

    if not wanted:
        yield "let Slipway place the monitors", partial(update_settings, monitors=())
        return
    if len(wanted) not in MONITOR_COUNTS or len(set(wanted)) < len(wanted):
        raise _refuse("name 3, 5 or 7 different nodes", "monitors")
    if lacking := sorted(set(wanted) - set(members.list_online_servers())):
        raise _refuse(f"{lacking[0]} is no online member with Ceph's packages", "monitors")
    # Those that are down leave with the first step, which would otherwise wait for them.
    voting = {each.name for each in availability.read_status().monitors if each.in_quorum}
    current = [name for name in members.require_cluster().monitors if name in voting]
    for nodes in dict.fromkeys(plan.list_monitor_steps(current, wanted)):
        yield f"run monitors on {', '.join(nodes)}", partial(place, nodes)


def _check_class(name: str) -> None:
    status = availability.read_status()
    disks = [each for each in status.disks if each.device_class == name]
    if plan.count_hosts(disks) < status.copies or not status.pools:
        raise _refuse(f"fewer than {status.copies} nodes have {name} disks", "device_class")
    main = status.pools[0]
    held = [
        *main.select_disks(status.disks),
        *(x for x in disks if main.device_class not in ("", name)),
    ]
    if not plan.can_hold_all_copies(disks, held, status.copies, plan.MAX_USAGE_AFTER_REMOVAL):
        raise _refuse(f"the {name} disks have too little room for the data", "device_class")


@operation("ceph.add-cephfs", role=Role.ADMINISTRATOR, changes=True, task=True)
def add_file_system(request: ChangeRequest) -> Plan:
    """Create CephFS, and wait for its storage."""

    def create() -> None:
        update_settings(cephfs=True)
        rolling.wait_for("the storage", explain)
        report_output(f"each node now mounts {FILE_STORAGE_NAME}; see: slipway storage list")

    def explain() -> str:
        if pools.check_storage(FILE_STORAGE_NAME, FILE_STORAGE):
            return ""
        problems = availability.read_status().problems
        if failed := [each for each in problems if each.name.startswith("NODE/")]:
            raise SlipwayError(failed[0].what, hint=failed[0].todo)
        return "no metadata server is active"

    members = query.read_members()
    members.require_cluster()
    rolling.check_all_are_ready(members)
    pools.check_storage(FILE_STORAGE_NAME, FILE_STORAGE)
    text = f"start a metadata server beside each monitor, and add the storage {FILE_STORAGE_NAME}"
    return _run_steps([(text, create)], dry_run=request.dry_run)


@operation("ceph.rebuild-monitor", role=Role.ADMINISTRATOR, changes=True, task=True)
def rebuild_monitor(request: ChangeRequest) -> Plan:
    """Give this node's monitor a new store, which it copies from the others."""

    def rebuild() -> None:
        with sync.lock_node():
            monitors.rebuild_monitor(cluster, members.own)
        sync.synchronize()
        rolling.wait_for("the monitor", explain)

    def explain() -> str:
        found = availability.read_status().monitors
        return "" if any(x.in_quorum for x in found if x.name == members.own) else "it is down"

    members = query.read_members()
    cluster = members.require_cluster()
    if members.own not in cluster.monitors:
        raise SlipwayError(
            f"{members.own} has no monitor", hint=STATUS_HINT, code=ErrorCode.INVALID
        )
    with client.connect() as ceph:
        if reason := plan.explain_quorum_loss([members.own], query.read_monitors(ceph)):
            raise SlipwayError(f"the monitor must not stop now: {reason}", code=ErrorCode.CONFLICT)
    text = f"copy the store of the monitor on {members.own} from the others"
    return _run_steps([(text, rebuild)], dry_run=request.dry_run)


@operation(
    "ceph.rotate-keys", role=Role.ADMINISTRATOR, changes=True, task=True, locate=locate_server
)
def rotate_keys(request: RotateRequest) -> Plan:
    """Replace Ceph's keys. The daemons restart one after the other."""
    members = query.read_members()
    cluster = members.require_cluster()
    rolling.check_all_are_ready(members)
    if reason := rolling.explain_unsettled_monitors():
        raise SlipwayError(reason, hint=STATUS_HINT, code=ErrorCode.CONFLICT)
    if down := [x.name for x in availability.read_status().disks if x.is_in and not x.is_up]:
        message = f"the other disks cannot restart safely while {down[0]} is down"
        raise SlipwayError(message, hint=STATUS_HINT, code=ErrorCode.CONFLICT)
    steps: list[Step] = []
    if request.guest_key:
        rolling.check_guests_are_stopped(members)
        steps.append(("replace the key of the guests' disks", rolling.rotate_guest_key))
    steps.append(("replace the keys of all daemons", partial(rolling.rotate_keys, members)))
    if cluster.external:
        warn("the third monitor stays down until it has run a new `slipway ceph monitor-script`")
    return _run_steps(steps, dry_run=request.dry_run)
