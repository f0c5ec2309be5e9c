"""Starts and stops a guest: through Pacemaker if it is HA-managed, otherwise libvirt or LXC."""

from __future__ import annotations

from collections.abc import Collection
from functools import partial

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import crm_mon
from agent.cluster.pacemaker.guard import plan_target_role
from agent.core.command_plan import Command, command, plan_call
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.guests.containers import lxc
from agent.guests.containers import query as containers
from agent.guests.containers.model import CONFIG_FILE, container_dir
from agent.guests.definitions import owner
from agent.guests.definitions.model import (
    JSON_GUEST_KINDS,
    GuestKind,
    JsonGuestKind,
    make_guest_key,
)
from agent.guests.definitions.query import list_ha_markers
from agent.guests.definitions.start_guard import authorize_start
from agent.guests.ha.model import parse_ha_resources
from agent.guests.ha.query import read_cib
from agent.guests.start_order import read_start_metadata
from agent.node import hypervisor

VIRSH = ("virsh", "--connect", "qemu:///system")


def choose_power_node(name: str, kind: GuestKind | None) -> str:
    """Return the member that must start or stop a guest, or "" for this node.

    That is the guest's node, which has its lock. Any member can instruct Pacemaker, so an
    HA-managed guest does not depend on a node that is offline or runs 0.2.0.
    """
    node = owner.locate_guest(name, kind)
    if node in ("", local_node_name()):
        return ""
    if not any(find_ha_resource_id(JSON_GUEST_KINDS[each], name) for each in _list_kinds(kind)):
        return node
    view = crm_mon.read_pacemaker()
    return node if view and node in view.online and owner.is_member_responding(node) else ""


def prepare_power_plan(
    action: str, name: str, kind: GuestKind | None, *, force: bool = False
) -> tuple[Command, ...]:
    """Find a local or HA-managed guest, and plan to start or stop it. Raises SlipwayError."""
    kind = kind or _find_kind(name, action)
    if action == "start" and read_start_metadata(make_guest_key(kind, name)).template:
        raise SlipwayError(
            f"the guest {name} is a template, so it cannot start",
            hint=f"To create a guest from it, run: slipway {kind} clone {name} NEW",
            code=ErrorCode.CONFLICT,
        )
    resource = find_resource(kind, name)
    here = [name] if not resource and _is_local(kind, name) else []
    return plan_power_action(action, JSON_GUEST_KINDS[kind], name, resource, here, force=force)


def plan_container_start(name: str) -> tuple[Command, ...]:
    """Plan to start a container. The plan ends when its init is running.

    The check of the start hook runs first, because LXC would not show the hook's error message.
    """
    source = container_dir(name) / CONFIG_FILE
    words = ("guest", "may-start", "container", name, "--from", str(source))
    check = plan_call(partial(authorize_start, "container", name, source), *words)
    return check, lxc.plan_lxc_start(name)


def plan_power_action(
    action: str,
    kind: JsonGuestKind,
    name: str,
    resource: str,
    here: Collection[str],
    *,
    force: bool = False,
) -> tuple[Command, ...]:
    """Return the commands that start or stop a guest.

    Args:
        action: "start" or "stop".
        resource: The guest's Pacemaker resource ID; empty if it is not HA-managed.
        here: The names of this node's guests of that kind.

    Raises:
        SlipwayError: The guest is neither on this node nor HA-managed, or `force` is given for an
            HA-managed guest.
    """
    if resource and not force:
        return (plan_target_role(resource, started=action == "start"),)
    if resource:
        raise SlipwayError(
            f"the {kind} {name} is HA-managed, so Pacemaker would restart it",
            hint=f"without --force: slipway guest stop {kind} {name}",
            code=ErrorCode.CONFLICT,
        )
    if name not in here:
        raise SlipwayError(
            f"there is no {kind} {name} on this node",
            hint="see: slipway guest list --cluster",
            code=ErrorCode.NOT_FOUND,
        )
    if kind == "container":
        return (
            plan_container_start(name)
            if action == "start"
            else (lxc.plan_lxc_stop(name, force=force),)
        )
    verb = "start" if action == "start" else "destroy" if force else "shutdown"
    return (command(*VIRSH, verb, "--domain", name),)


def find_ha_resource_id(kind: JsonGuestKind, name: str) -> str:
    """Return a guest's Pacemaker resource ID; empty if it has none. Raises CommandFailed."""
    if not local_daemons.is_cluster_configured():
        return ""
    found = parse_ha_resources(read_cib()).get(
        make_guest_key("vm" if kind == "machine" else kind, name)
    )
    return found.id if found else ""


def find_resource(kind: GuestKind, name: str) -> str:
    """Like `find_ha_resource_id`, but other guests can be stopped while Pacemaker is down."""
    try:
        return find_ha_resource_id(JSON_GUEST_KINDS[kind], name)
    except CommandFailed:
        is_local = any(_is_local(each, name) for each in JSON_GUEST_KINDS)
        if not is_local or make_guest_key(kind, name) in list_ha_markers():
            raise
        return ""


def _list_kinds(kind: GuestKind | None) -> Collection[GuestKind]:
    return (kind,) if kind else JSON_GUEST_KINDS.keys()


def _is_local(kind: GuestKind, name: str) -> bool:
    if kind == "container":
        return name in containers.list_containers()
    return hypervisor.read_definition(name) is not None


def _find_kind(name: str, action: str) -> GuestKind:
    """Return the kind of a local or HA-managed guest. Raises SlipwayError unless it is unique."""
    kinds = [x for x in JSON_GUEST_KINDS if _is_local(x, name) or find_resource(x, name)]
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
