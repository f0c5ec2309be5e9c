"""The operation with which a member reports on its own guests' numbers."""

from __future__ import annotations

from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.guests.numbers.local import read_node_numbers
from agent.guests.numbers.model import NodeNumbers


@operation("guest.numbers.here", role=Role.ANYONE, changes=False)
def describe_local_numbers(_request: Request) -> NodeNumbers:
    """Report this node's guests, their former numbers, and the numbers that it holds."""
    return read_node_numbers()
