"""The record store of a standalone node: a directory with one file per record."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from agent.core.files import write_atomically
from agent.core.lock import file_lock


@dataclass(frozen=True)
class LocalRecordStore:
    """Has the same interface as agent.cluster.pacemaker.cib.Cib. Methods raise OSError."""

    folder: Path

    def texts(self) -> dict[str, str]:
        """Return all records by name."""
        return {path.name: path.read_text() for path in self.folder.glob("[!.]*")}

    def create(self, name: str, text: str) -> bool:
        """Create a record. Returns False if the name exists."""
        return self.compare_and_swap(name, None, text)

    def compare_and_swap(self, name: str, expected: str | None, text: str) -> bool:
        """Write a record only if its text is `expected`; None means that it must not exist."""
        with file_lock(self.folder / ".lock"):
            if self.texts().get(name) != expected:
                return False
            self.replace(name, text)
            return True

    def replace(self, name: str, text: str) -> None:
        """Write a record, whether or not it exists."""
        write_atomically(self.folder / name, text)

    def delete(self, name: str, text: str | None = None) -> None:
        """Delete a record if it exists and, where `text` is given, still has that text."""
        path = self.folder / name
        if text is None or (path.exists() and path.read_text() == text):
            path.unlink(missing_ok=True)
