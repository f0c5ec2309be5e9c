"""Errors of emulated servers."""

from __future__ import annotations

from agent.core.errors import SlipwayError


class EmulationError(SlipwayError):
    """An emulated server did not behave as expected."""


class EmulationTimeoutError(EmulationError):
    """An expected event did not occur within `limit` seconds."""

    def __init__(self, what: str, limit: float, *, where: str, hint: str | None = None) -> None:
        super().__init__(f"waited {limit:g} seconds for {what}", where=where, hint=hint)
