"""The operation that reports whether this node is ready."""

from __future__ import annotations

from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.lifecycle.first_boot import status


@operation("status", role=Role.ANYONE, changes=False)
def read_status(_request: Request) -> status.AgentStatus:
    """Read the agent's status from its public file."""
    return status.load(status.STATUS_PATH)
