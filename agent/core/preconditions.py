"""Preconditions, which are checked immediately before an irreversible command runs."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from dataclasses import dataclass

from agent.core.errors import SlipwayError
from agent.core.library_call import gather_words
from agent.core.process import Argument


class PreconditionError(SlipwayError):
    """The object of a destructive command is not the planned one. It was left unchanged."""


@dataclass(frozen=True)
class Precondition:
    """A condition that must hold before a command runs or is undone.

    Attributes:
        argv: A read-only query.
        contains: Text that its output must contain, with whitespace collapsed. None means that the
            query must fail, because the object must not exist.
        otherwise: The error message if the condition does not hold.
    """

    argv: tuple[str, ...]
    contains: str | None
    otherwise: str = ""

    def __str__(self) -> str:
        """Format the check as a shell prefix for the command."""
        query = shlex.join(self.argv)
        if self.contains is None:
            return f"! {query} >/dev/null 2>&1 &&"
        return f"{query} | tr -s '[:space:]' ' ' | grep -qF {shlex.quote(self.contains)} &&"

    def problem(self, runner: Callable[..., object]) -> str:
        """Run the query, and describe the mismatch. Returns "" if the condition holds."""
        result = runner(self.argv, check=False)
        status, output = getattr(result, "status", 0), getattr(result, "stdout", "")
        if self.contains is None:
            # The first line names the object.
            name = output.strip().partition("\n")[0]
            return f"{name or 'it'} exists" if status == 0 else ""
        if status != 0:
            return "it no longer exists, or the query failed"
        return (
            ""
            if self.contains in " ".join(output.split())
            else f"found: {output.strip() or 'nothing'}"
        )


def require_absent(*argv: Argument | tuple[str, ...], otherwise: str) -> Precondition:
    """Require that an object does not exist: the query must fail."""
    return Precondition(gather_words(argv), None, otherwise)


def require_output(
    *argv: Argument | tuple[str, ...], contains: str, otherwise: str = ""
) -> Precondition:
    """Require that a query's output contains the text `contains`."""
    return Precondition(gather_words(argv), contains, otherwise)
