"""The operation with which members find guests that have no claim yet."""

from __future__ import annotations

from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.guest_model.lxc.query import list_containers
from agent.ownership import query
from agent.ownership.keys import make_guest_key


@operation("guest.list-keys", role=Role.VIEWER, changes=False)
def list_local_keys(_request: Request) -> tuple[str, ...]:
    """List the keys of the guests that are defined here, or are being created here."""
    vms = (make_guest_key("vm", x.stem) for x in query.LIBVIRT_DEFINITIONS_DIR.glob("*.xml"))
    return (*vms, *(make_guest_key("container", name) for name in list_containers()))
