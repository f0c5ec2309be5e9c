"""The operation that migrates a container."""

from __future__ import annotations

from agent.access.scopes import CONTAINER
from agent.core.caller import Role
from agent.core.operation import Plan, operation
from agent.guests.container.definition import locate_container
from agent.guests.container.migration.departure import MigrateRequest, migrate_container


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
    return migrate_container(request)
