"""Opens an operation to callers who have its role only on a pool or a guest."""

from __future__ import annotations

from typing import Any, TypeVar

from agent.core.caller import Caller, Role

ResultT = TypeVar("ResultT")


class Scope:
    """The router consults an operation's scope if the caller's role on the cluster is too low.

    This class admits every caller who has the operation's role somewhere, so the operation itself
    must limit what it does. The subclasses in agent.access.scopes do that for guests.
    """

    def admit(self, role: Role, request: Any, caller: Caller) -> Caller:
        """Return the caller as whom an operation that needs `role` runs. Raises SlipwayError."""
        return caller

    def select(self, result: ResultT, caller: Caller) -> ResultT:
        """Return the part of a result that a limited caller may see."""
        return result
