"""A front end's data: the engine's state, the events so far, and its own local values."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from installer.inventory.model import Inventory
from installer.session.draft import SECRET_PLACEHOLDER, value_at
from installer.session.protocol import CommandReply, SessionState, SetDraftValue
from installer.ui.progress import InstallationProgress


@dataclass(frozen=True)
class PageContext:
    """All the data that pages are built from.

    Attributes:
        memory: Values that are stored only in this front end.
        replies: The latest reply to each command.
        width: The terminal's width in characters.
        height: The terminal's height in characters.
    """

    state: SessionState = SessionState()
    inventory: Inventory | None = None
    progress: InstallationProgress = InstallationProgress()
    page: str = "hardware"
    memory: dict[str, str] = field(default_factory=dict)
    replies: dict[str, CommandReply] = field(default_factory=dict)
    width: int = 80
    height: int = 24
    ascii: bool = False

    def remember(self, name: str, value: str) -> PageContext:
        return replace(self, memory={**self.memory, name: value})

    def at(self, *path: str) -> Any:
        """Return the draft's value at this path."""
        return value_at(self.state.draft, path)

    def text_at(self, *path: str) -> str:
        """Return the draft's value at this path as editable text, or "" for a secret."""
        value = self.at(*path)
        if isinstance(value, list):
            return ", ".join(map(str, value))
        return "" if value in (None, SECRET_PLACEHOLDER) else str(value)

    def set(self, path: Sequence[str], value: object) -> SetDraftValue:
        """Return the command that sets the draft's value at this path."""
        return SetDraftValue(path=tuple(path), value=value, version=self.state.version)

    def problem(self, *path: str) -> str:
        """Return the first error at or below this path. Missing values are not reported."""
        for problem in self.state.problems:
            if problem.given and problem.path[: len(path)] == path:
                return problem.message
        return ""


def split_on_commas_and_spaces(text: str) -> list[str]:
    """Split a line at commas and spaces."""
    return text.replace(",", " ").split()


def normalize_list(text: str) -> str:
    """Normalize a list separated by commas or spaces to its displayed form."""
    return ", ".join(split_on_commas_and_spaces(text))
