"""The operations that list a guest's consoles, and that authorize and audit a session."""

from __future__ import annotations

from agent.access.scopes import GuestScope
from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import operation
from agent.guest_model.hardware import has_serial_console, list_display_types
from agent.guest_model.lxc.state import RUNNING
from agent.guests.consoles.model import ConsoleRequest, ConsolesQuery, ConsoleType, GuestConsoles
from agent.guests.container.definition import read_container
from agent.guests.location import locate
from agent.guests.vm.definition import inspect_vm

GUEST = GuestScope(None)


def _locate(request: ConsolesQuery) -> str:
    return locate(request.name, request.kind)


@operation("guest.consoles", role=Role.ADMINISTRATOR, changes=False, locate=_locate, scope=GUEST)
def list_consoles(request: ConsolesQuery, cluster: ClusterSnapshot) -> GuestConsoles:
    """List the consoles of a guest. One that is not running has none."""
    offered: dict[ConsoleType, bool] = {}
    if request.kind == "container":
        if read_container(request.name, cluster).seen.state == RUNNING:
            offered = {"shell": True}
    elif vm := inspect_vm(request.name, cluster).running:
        offered = {"vnc": "vnc" in list_display_types(vm), "serial": has_serial_console(vm)}
    types = tuple(name for name, exists in offered.items() if exists)
    return GuestConsoles(node=local_node_name(), running=bool(offered), types=types)


@operation("guest.console", role=Role.ADMINISTRATOR, changes=True, locate=_locate, scope=GUEST)
def admit_to_console(request: ConsoleRequest, cluster: ClusterSnapshot) -> GuestConsoles:
    """Check that a console can be opened. The service calls this before each session."""
    found = list_consoles(request, cluster)
    if not found.running:
        raise SlipwayError(
            f"the guest {request.name} is not running",
            hint=f"To start it, run: slipway {request.kind} start {request.name}",
            code=ErrorCode.CONFLICT,
        )
    if request.type not in found.types:
        raise SlipwayError(
            f"the guest {request.name} has no {request.type} console",
            hint=f"Its consoles are: {', '.join(found.types) or 'none'}.",
            code=ErrorCode.NOT_FOUND,
        )
    return found
