"""What a place that keeps records must offer. Other code uses it only through typed records."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol


@dataclass(frozen=True)
class Condition:
    """A requirement on a record's stored text. If `text` is None, the record must not exist."""

    name: str
    text: str | None
    is_prefix: bool = False

    def is_met(self, texts: Mapping[str, str]) -> bool:
        """Return whether the records meet the condition."""
        found = texts.get(self.name)
        if self.is_prefix and found is not None and self.text is not None:
            return found.startswith(self.text)
        return found == self.text


class RecordStore(Protocol):
    """A key-value store of strings: the CIB in a cluster, a directory on a standalone node."""

    def texts(self) -> dict[str, str]:
        """Return a snapshot of all records by name."""

    def commit(
        self, changes: Mapping[str, str | None], conditions: Sequence[Condition] = ()
    ) -> bool:
        """Make all changes at once; None deletes a record.

        Returns False, and changes nothing, unless all conditions are met.
        """

    def create(self, name: str, text: str) -> bool:
        """Create a record. Returns False if the name exists."""

    def compare_and_swap(self, name: str, expected: str | None, text: str) -> bool:
        """Write a record only if its text is `expected`; None means that it must not exist."""

    def replace(self, name: str, text: str) -> None:
        """Write a record, whether or not it exists."""

    def delete(self, name: str, text: str | None = None) -> None:
        """Delete a record if it exists and, where `text` is given, still has that text."""
