"""The operation that updates a member's copy of [access] at once."""

from __future__ import annotations

from agent.access.section import SECTION
from agent.configuration import node
from agent.configuration.store import read_snapshot
from agent.core.caller import Role
from agent.core.operation import Request, operation


@operation("acl.sync", role=Role.ADMINISTRATOR, changes=True)
def copy_access_section(_request: Request) -> None:
    """Copy the cluster's pools and grants to this node."""
    with node.lock_node():
        snapshot = read_snapshot()
        if snapshot.is_taken_over(SECTION):
            node.copy_section(SECTION, snapshot)
