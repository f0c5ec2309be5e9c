"""The operation that migrates a container."""

from __future__ import annotations

from agent.access.scopes import CONTAINER
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.operation import Plan, operation
from agent.guests.container.definition import locate_container
from agent.guests.container.migration.departure import MigrateRequest, migrate_container
from agent.guests.placement.moves import check_move
from agent.ownership.keys import make_guest_key


@operation(
    "container.migrate",
    role=Role.OPERATOR,
    changes=True,
    task=True,
    locate=locate_container,
    scope=CONTAINER,
)
def migrate_to_node(request: MigrateRequest) -> Plan:
    """Move a container to another member. A running container is restarted."""
    check_move(make_guest_key("container", request.name), request.node, ClusterSnapshot())
    return migrate_container(request)
