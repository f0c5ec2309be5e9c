"""Calls that a member makes on its own behalf, such as the exchange of secrets."""

from __future__ import annotations

from agent.core.caller import Caller, Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError

# A user's call always has a name, also when a member forwards it.
THIS_MEMBER = Caller("", Role.ROOT)


def require_member() -> None:
    """Raise SlipwayError unless the caller is another member, acting as THIS_MEMBER."""
    caller = current_caller()
    if caller.name or not caller.origin:
        raise SlipwayError(
            "only the members of the cluster may exchange secrets", code=ErrorCode.FORBIDDEN
        )
