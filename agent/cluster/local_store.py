"""The record store of a standalone node: a directory with one file per record."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.backend import Condition, RecordStore
from agent.core.files import list_written_files, write_atomically
from agent.core.lock import file_lock

# Holds the changes of a transaction until all of its files are written.
JOURNAL = ".transaction"
# The store of a standalone node's API tokens.
LOCAL_API_TOKENS = Path("/var/lib/slipway/api-tokens")


@dataclass(frozen=True)
class LocalRecordStore:
    """Has the same interface as agent.cluster.pacemaker.cib.Cib. Methods raise OSError."""

    folder: Path

    def texts(self) -> dict[str, str]:
        """Return all records by name."""
        found = {path.name: _read_file(path) for path in list_written_files(self.folder)}
        found |= self._read_journal()
        return {name: text for name, text in found.items() if text is not None}

    def commit(
        self, changes: Mapping[str, str | None], conditions: Sequence[Condition] = ()
    ) -> bool:
        """Make all changes, even if the power fails in between; None deletes a record.

        Returns False, and changes nothing, unless all conditions are met.
        """
        with file_lock(self.folder / ".lock"):
            self._apply(self._read_journal())
            current = self.texts()
            if not all(condition.is_met(current) for condition in conditions):
                return False
            if len(changes) > 1:
                write_atomically(self.folder / JOURNAL, json.dumps(dict(changes)))
            self._apply(changes)
            return True

    def create(self, name: str, text: str) -> bool:
        """Create a record. Returns False if the name exists."""
        return self.compare_and_swap(name, None, text)

    def compare_and_swap(self, name: str, expected: str | None, text: str) -> bool:
        """Write a record only if its text is `expected`; None means that it must not exist."""
        return self.commit({name: text}, [Condition(name, expected)])

    def replace(self, name: str, text: str) -> None:
        """Write a record, whether or not it exists."""
        self.commit({name: text})

    def delete(self, name: str, text: str | None = None) -> None:
        """Delete a record if it exists and, where `text` is given, still has that text."""
        if name in self.texts():
            self.commit({name: None}, [] if text is None else [Condition(name, text)])

    def _read_journal(self) -> dict[str, str | None]:
        return dict(json.loads(_read_file(self.folder / JOURNAL) or "{}"))

    def _apply(self, changes: Mapping[str, str | None]) -> None:
        for name, text in changes.items():
            if text is None:
                (self.folder / name).unlink(missing_ok=True)
            else:
                write_atomically(self.folder / name, text)
        (self.folder / JOURNAL).unlink(missing_ok=True)


def choose_store(own: RecordStore) -> RecordStore:
    """Return the cluster's store on a member, and `own` on a standalone node."""
    return Cib() if local_daemons.is_cluster_configured() else own


def _read_file(path: Path) -> str | None:
    try:
        return path.read_bytes().decode(errors="replace")
    except (FileNotFoundError, IsADirectoryError, NotADirectoryError):
        return None
