"""Starts and stops a guest: through Pacemaker if it is HA-managed, otherwise its driver."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.events import wait_for_resource
from agent.cluster.pacemaker.guard import plan_target_role
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, plan_described_call
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.core.progress import warn
from agent.guests.driver import Shutdown, load_driver
from agent.guests.location import locate
from agent.guests.start_order import read_start_metadata
from agent.ha.failed_starts import plan_retry
from agent.ha.model import parse_ha_resources
from agent.ha.query import read_placement
from agent.node.guest_lock import lock_guest
from agent.ownership import owner
from agent.ownership.keys import JSON_GUEST_KINDS, GuestKind, JsonGuestKind, make_guest_key
from agent.ownership.names import is_name_on_this_node, is_on_this_node
from agent.ownership.query import list_ha_markers

# The resource agent gives a guest a third of its stop's timeout. A failed stop fences the node.
HA_SHUTDOWN_SECONDS = 300


def choose_power_node(name: str, kind: GuestKind | None) -> str:
    """Return the member that must start or stop a guest, or "" for this node.

    That is the guest's node, which has its lock. Any member can instruct Pacemaker, so an
    HA-managed guest does not depend on a node that is offline or does not respond.
    """
    node = locate(name, kind)
    if node in ("", local_node_name()):
        return ""
    cluster = ClusterSnapshot()
    if not any(find_ha_resource_id(JSON_GUEST_KINDS[x], name, cluster) for x in _list_kinds(kind)):
        return node
    view = cluster.view
    return node if view and node in view.online and owner.is_member_responding(node) else ""


def start(
    kind: GuestKind | None, name: str, cluster: ClusterSnapshot, *, dry_run: bool, wait: bool = True
) -> Plan:
    """Start a guest, unless it runs. Raises SlipwayError."""
    with lock_guest(name, f"{kind or 'guest'} start", skip=dry_run):
        cluster.refresh()
        commands = plan_start(kind or find_kind(name, "start", cluster), name, cluster, wait=wait)
        return apply_plan(commands, dry_run=dry_run, undo=True)


def stop(
    kind: GuestKind | None, name: str, how: Shutdown, cluster: ClusterSnapshot, *, dry_run: bool
) -> Plan:
    """Stop a guest, unless it is stopped. Raises SlipwayError."""
    # A forced stop is for emergencies, and is like a crash, which every operation must survive.
    with lock_guest(name, f"{kind or 'guest'} stop", skip=dry_run or how.force):
        cluster.refresh()
        commands = plan_stop(kind or find_kind(name, "stop", cluster), name, how, cluster)
        return apply_plan(commands, dry_run=dry_run)


def suspend(
    kind: GuestKind, name: str, cluster: ClusterSnapshot, *, suspended: bool, dry_run: bool
) -> Plan:
    """Pause a guest, or let it continue. Raises SlipwayError."""
    with lock_guest(name, f"{kind} {'suspend' if suspended else 'resume'}", skip=dry_run):
        cluster.refresh()
        step = load_driver(kind).plan_suspension(name, cluster, suspended=suspended)
        return apply_plan([step], dry_run=dry_run)


def plan_start(
    kind: GuestKind, name: str, cluster: ClusterSnapshot, *, wait: bool = True
) -> tuple[Command, ...]:
    """Plan to start a local or HA-managed guest, unless it runs. Raises SlipwayError."""
    resource = _find_existing(kind, name, cluster)
    if not resource and load_driver(kind).read_state(name) in ("running", "paused"):
        return ()
    return _plan_boot(kind, name, resource, cluster, wait=wait)


def plan_local_start(kind: GuestKind, name: str, cluster: ClusterSnapshot) -> tuple[Command, ...]:
    """Plan to start a stopped guest that is not HA-managed. Raises SlipwayError."""
    if read_start_metadata(make_guest_key(kind, name)).template:
        raise SlipwayError(
            f"the guest {name} is a template, which cannot start",
            hint=f"To create a guest from it, run: slipway {kind} clone {name} NEW",
            code=ErrorCode.CONFLICT,
        )
    driver = load_driver(kind)
    return *driver.plan_repair(name, cluster), *driver.plan_start(name, cluster)


def _plan_boot(
    kind: GuestKind, name: str, resource: str, cluster: ClusterSnapshot, *, wait: bool
) -> tuple[Command, ...]:
    if not resource:
        return plan_local_start(kind, name, cluster)
    # This node may only be instructing Pacemaker, because the guest's own node is offline.
    is_own = owner.locate_guest(name, kind, cluster) in ("", local_node_name())
    repair = load_driver(kind).plan_repair(name, cluster) if is_own else ()
    boot = plan_ha_state(kind, name, resource, "started", cluster)[: 1 + wait]
    return *repair, *plan_retry(resource, cluster), *boot


def plan_stop(
    kind: GuestKind, name: str, how: Shutdown, cluster: ClusterSnapshot
) -> tuple[Command, ...]:
    """Plan to stop a local or HA-managed guest, unless it is stopped. Raises SlipwayError."""
    driver, resource = load_driver(kind), _find_existing(kind, name, cluster)
    # Pacemaker has its own timeout.
    is_left_to_pacemaker = resource and not (how.force or (how.kill and how.timeout))
    if resource and not how.force and (how.timeout or 0) > HA_SHUTDOWN_SECONDS:
        warn(
            f"{name} is HA-managed, so Pacemaker powers it off after {HA_SHUTDOWN_SECONDS} seconds"
        )
    state = "stopped" if is_left_to_pacemaker else driver.read_state(name)
    steps: Sequence[Command] = ()
    if state != "stopped" and how.force:
        steps = (driver.plan_power_off(name),)
    elif state != "stopped":
        steps = driver.plan_shutdown(name, how, is_paused=state == "paused")
    if not resource:
        return tuple(steps)
    driver.check_ha_stop(name)
    disable, wait = plan_ha_state(kind, name, resource, "stopped", cluster)
    # The guest may have shut down already, at Pacemaker's request.
    return disable, *(replace(x, may_fail=True) for x in steps), *([wait] if how.wait else [])


def plan_restart(
    kind: GuestKind, name: str, how: Shutdown, cluster: ClusterSnapshot
) -> tuple[Command, ...]:
    """Plan to stop and start a running guest, which applies all pending changes."""
    first, *others = plan_stop(kind, name, how, cluster)
    if resource := find_resource(kind, name, cluster):
        first = replace(first, undo=plan_target_role(resource, started=True).argv)
    boot = _plan_boot(kind, name, resource, later := ClusterSnapshot(), wait=True)
    # The shutdown can take long, so the start must not rely on what has been read by now.
    later.refresh()
    return first, *others, *boot


def plan_ha_state(
    kind: GuestKind, name: str, resource: str, state: str, cluster: ClusterSnapshot
) -> tuple[Command, Command]:
    """Plan to have Pacemaker start or stop a guest, and to wait until it has done so."""
    driver = load_driver(kind)

    def read_state() -> str:
        cluster.refresh()
        place = read_placement(make_guest_key(kind, name), cluster)
        is_off = place is None or (place.node is None and place.state == "failed")
        return "stopped" if is_off and state == "stopped" else place.state if place else "unknown"

    def wait() -> None:
        seen = wait_for_resource(resource, state.__eq__, read_state, driver.ha_seconds[state])
        if seen != state:
            raise SlipwayError(
                f"Pacemaker has not {state} the {driver.noun} {name}; its state is: {seen}",
                hint="Pacemaker keeps trying. For the reason, run: pcs status",
            )

    role = plan_target_role(resource, started=state == "started", ring=cluster.get_prepared_ring())
    return role, plan_described_call(wait, f"wait until Pacemaker has {state} {name}")


def _find_existing(kind: GuestKind, name: str, cluster: ClusterSnapshot) -> str:
    """Return a guest's resource. Raises SlipwayError unless it has one, or is on this node."""
    resource = find_resource(kind, name, cluster)
    if not resource and not is_on_this_node(kind, name):
        raise SlipwayError(
            f"the {load_driver(kind).noun} {name} does not exist",
            hint="To list the guests of all nodes, run: slipway guest list --cluster",
            code=ErrorCode.NOT_FOUND,
        )
    return resource


def find_ha_resource_id(kind: JsonGuestKind, name: str, cluster: ClusterSnapshot) -> str:
    """Return a guest's Pacemaker resource ID; empty if it has none. Raises CommandFailed."""
    if not local_daemons.is_cluster_configured():
        return ""
    found = parse_ha_resources(cluster.configuration).get(
        make_guest_key("vm" if kind == "machine" else kind, name)
    )
    return found.id if found else ""


def find_resource(kind: GuestKind, name: str, cluster: ClusterSnapshot) -> str:
    """Like `find_ha_resource_id`, but other guests can be stopped while Pacemaker is down."""
    try:
        return find_ha_resource_id(JSON_GUEST_KINDS[kind], name, cluster)
    except CommandFailed:
        if not is_name_on_this_node(name) or make_guest_key(kind, name) in list_ha_markers():
            raise
        return ""


def _list_kinds(kind: GuestKind | None) -> Collection[GuestKind]:
    return (kind,) if kind else JSON_GUEST_KINDS.keys()


def find_kind(name: str, action: str, cluster: ClusterSnapshot) -> GuestKind:
    """Return the kind of a local or HA-managed guest. Raises SlipwayError unless it is unique."""
    kinds = [
        x for x in JSON_GUEST_KINDS if is_on_this_node(x, name) or find_resource(x, name, cluster)
    ]
    if not kinds:
        raise SlipwayError(
            f"guest {name} is neither on this node nor HA-managed",
            hint="To list the guests of all nodes, run: slipway guest list --cluster",
            code=ErrorCode.NOT_FOUND,
        )
    if len(kinds) > 1:
        raise SlipwayError(
            f"both a VM and a container are named {name}",
            hint=f"Add the kind: slipway guest {action} vm|container {name}",
            code=ErrorCode.CONFLICT,
        )
    return kinds[0]
