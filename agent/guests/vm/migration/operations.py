"""The operation that migrates a VM."""

from __future__ import annotations

import re

from pydantic import field_validator

from agent.access.scopes import GuestScope
from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.operation import ChangeRequest, Plan, operation
from agent.core.request_fields import Open
from agent.guests.placement.moves import check_move
from agent.guests.vm.migration.executor import migrate_guest
from agent.ha.query import locate_if_responding, read_placement
from agent.ownership.keys import make_guest_key
from agent.ownership.owner import locate_guest


class MigrateRequest(ChangeRequest):
    """A guest and its destination."""

    guest: Open[str]
    node: Open[str]

    @field_validator("guest", "node")
    @classmethod
    def _check_name(cls, name: str) -> str:
        if not re.fullmatch(r"[^-/][^/]{0,254}", name) or not name.isprintable():
            raise ValueError('a name has 1 to 255 printable characters, no "/" and no leading "-"')
        return name


def _locate(request: MigrateRequest) -> str:
    """If an HA-managed VM's node does not respond, this node asks Pacemaker to move the VM."""
    node = locate_guest(request.guest, None, cluster := ClusterSnapshot())
    is_managed = node and read_placement(make_guest_key("vm", request.guest), cluster)
    return locate_if_responding(request.guest, cluster) if is_managed else node


@operation(
    "migrate",
    role=Role.OPERATOR,
    changes=True,
    task=True,
    locate=_locate,
    scope=GuestScope(None, "guest"),
)
def migrate_vm(request: MigrateRequest, cluster: ClusterSnapshot) -> Plan:
    """Migrate a VM to another node."""
    check_move(make_guest_key("vm", request.guest), request.node, cluster)
    return migrate_guest(
        request.guest, request.node, local_node_name(), cluster, dry_run=request.dry_run
    )
