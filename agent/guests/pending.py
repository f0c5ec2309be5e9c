"""A change that waits for a guest's restart, in the form that both kinds of guests share."""

from __future__ import annotations

from typing import Any

from agent.core.model import LenientModel


class Undo(LenientModel):
    """The call that restores a setting. Its request lacks the guest's name."""

    operation: str
    request: dict[str, Any]


class PendingChange(LenientModel):
    """A setting whose value in the running guest differs from that of its next start."""

    setting: str
    current: str
    next: str
    undo: Undo | None = None


def format_value(value: object) -> str:
    """Return the text of a setting's value."""
    if isinstance(value, bool):
        return "yes" if value else "no"
    return (", ".join(map(str, value)) if isinstance(value, tuple) else str(value or "")) or "none"
