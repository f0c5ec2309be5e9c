"""Starts and stops a guest: through Pacemaker if it is HA-managed, otherwise libvirt or LXC."""

from __future__ import annotations

from collections.abc import Collection

from agent.cluster import local_daemons
from agent.cluster.pacemaker.guard import plan_pcs_cib_write
from agent.core.command_plan import Command, command
from agent.core.errors import SlipwayError
from agent.guests.containers import lxc
from agent.guests.definitions.model import JsonGuestKind, make_guest_key
from agent.guests.ha.model import parse_ha_resources
from agent.guests.ha.query import read_cib

VIRSH = ("virsh", "--connect", "qemu:///system")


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
        return (
            plan_pcs_cib_write("resource", "enable" if action == "start" else "disable", resource),
        )
    if resource:
        raise SlipwayError(
            f"the {kind} {name} is HA-managed, so Pacemaker would restart it",
            hint=f"without --force: slipway guest stop {kind} {name}",
        )
    if name not in here:
        raise SlipwayError(
            f"there is no {kind} {name} on this node",
            hint="run the command on the guest's node; only HA-managed guests work from any node",
        )
    if kind == "container":
        return (
            lxc.plan_lxc_start(name)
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
