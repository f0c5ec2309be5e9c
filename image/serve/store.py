"""The server's state, in one crash-safe SQLite file.

One writer thread commits all queued changes in a single transaction, and completes their futures
only after the commit. A machine is therefore never told anything that a crash could undo, and many
changes share one fsync.
"""

from __future__ import annotations

import logging
import queue
import sqlite3
import threading
from collections.abc import Callable
from concurrent.futures import Future
from pathlib import Path
from typing import Any, TypeVar

from agent.core.errors import SlipwayError

SCHEMA_VERSION = 5
SCHEMA = Path(__file__).with_name("schema.sql")
# The migration from each schema version to the next.
MIGRATIONS = {
    1: """
    CREATE TABLE shared (
        mac TEXT NOT NULL,
        machine INTEGER NOT NULL REFERENCES machines (id) ON DELETE CASCADE,
        PRIMARY KEY (mac, machine)
    ) STRICT, WITHOUT ROWID;
    INSERT INTO shared SELECT mac, machine FROM macs;
    DROP TABLE macs;
    ALTER TABLE shared RENAME TO macs;
    CREATE INDEX macs_of_machine ON macs (machine);
    """,
    2: """
    ALTER TABLE logs ADD COLUMN bytes INTEGER NOT NULL DEFAULT 0;
    UPDATE logs SET bytes = length(CAST(text AS BLOB));
    CREATE TABLE pools (
        counter TEXT NOT NULL,
        lowest TEXT NOT NULL,
        next TEXT NOT NULL,
        PRIMARY KEY (counter, lowest)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX new_machines ON machines (state = 'approved', id)
        WHERE state IN ('seen', 'approved') AND attempt = 1;
    CREATE INDEX numbers_by_size ON numbers (counter, CAST(value AS INTEGER));
    CREATE INDEX numbers_of_machine ON numbers (machine);
    CREATE INDEX addresses_of_machine ON addresses (machine);
    CREATE INDEX sizes_of_logs ON logs (id, bytes);
    """,
    3: SCHEMA.with_name("migration-4.sql").read_text(),
    4: "ALTER TABLE tokens ADD COLUMN bmc_client TEXT;",
}
# Unauthenticated clients add to the state. Beyond this size it behaves as on a full disk.
MAXIMUM_BYTES = 4 << 30
# The maximum number of changes in one transaction.
BATCH = 256
BUSY_SECONDS = 30

T = TypeVar("T")
Change = Callable[[sqlite3.Connection], Any]

log = logging.getLogger(__name__)


class StoreError(SlipwayError):
    """The state cannot be read or written."""


class StateDatabase:
    """The state file. A change is a function of a connection, and is rolled back if it raises."""

    def __init__(self, path: Path) -> None:
        """Open the file, or make it. Raises StoreError."""
        self._path = path
        try:
            path.touch(mode=0o600)
            self._reader = self._connect()
        except (OSError, sqlite3.Error) as error:
            raise StoreError(f"the state cannot be opened: {error}", where=str(path)) from None
        self._changes: queue.SimpleQueue[tuple[Change, Future[Any]] | None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._write, name="store", daemon=True)
        self._thread.start()

    @property
    def reader(self) -> sqlite3.Connection:
        """A connection for reading, for one thread at a time."""
        return self._reader

    def change(self, change: Callable[[sqlite3.Connection], T]) -> Future[T]:
        """Queue a change. The future completes when the change is committed."""
        future: Future[T] = Future()
        self._changes.put((change, future))
        return future

    def close(self) -> None:
        """Finish the changes that wait, and close the file."""
        self._changes.put(None)
        self._thread.join()
        self._reader.close()

    def _connect(self) -> sqlite3.Connection:
        connection = sqlite3.connect(
            self._path, timeout=BUSY_SECONDS, isolation_level=None, check_same_thread=False
        )
        connection.row_factory = sqlite3.Row
        try:
            connection.execute("PRAGMA journal_mode = WAL")
            connection.execute("PRAGMA synchronous = FULL")
            connection.execute("PRAGMA foreign_keys = ON")
            # Kits are secret, so deleted content must not remain in the file.
            connection.execute("PRAGMA secure_delete = ON")
            migrate(connection, self._path)
            page_bytes = connection.execute("PRAGMA page_size").fetchone()[0]
            connection.execute(f"PRAGMA max_page_count = {MAXIMUM_BYTES // page_bytes}")
        except BaseException:
            connection.close()
            raise
        return connection

    def _write(self) -> None:
        connection = self._connect()
        while True:
            batch = self._next_batch()
            waiting = [item for item in batch if item is not None]
            if waiting:
                self._commit(connection, waiting)
            if len(waiting) < len(batch):
                connection.close()
                return

    def _next_batch(self) -> list[tuple[Change, Future[Any]] | None]:
        batch = [self._changes.get()]
        while batch[-1] is not None and len(batch) < BATCH and not self._changes.empty():
            batch.append(self._changes.get())
        return batch

    def _commit(
        self, connection: sqlite3.Connection, batch: list[tuple[Change, Future[Any]]]
    ) -> None:
        """Run all changes in one transaction. A change that fails is rolled back alone."""
        results: list[tuple[Future[Any], Any, Exception | None]] = []
        try:
            connection.execute("BEGIN IMMEDIATE")
            for change, future in batch:
                results.append((future, *_attempt(connection, change)))
            connection.execute("COMMIT")
        except sqlite3.Error as error:
            log.error("the state cannot be written: %s", error)
            if connection.in_transaction:
                connection.execute("ROLLBACK")
            failure = StoreError(f"the state cannot be written: {error}", where=str(self._path))
            results = [(future, None, failure) for _, future in batch]
        for future, result, problem in results:
            if problem is None:
                future.set_result(result)
            else:
                future.set_exception(problem)


def migrate(connection: sqlite3.Connection, path: Path) -> None:
    """Bring a new or older state to this version. path: for messages. Raises StoreError."""
    version = connection.execute("PRAGMA user_version").fetchone()[0]
    if version == 0:
        _bring_to(connection, SCHEMA_VERSION, SCHEMA.read_text())
        return
    while version in MIGRATIONS:
        _bring_to(connection, version + 1, MIGRATIONS[version])
        version += 1
    if version != SCHEMA_VERSION:
        raise StoreError(
            f"the state is of version {version}, this server knows {SCHEMA_VERSION}",
            where=str(path),
            hint="Use the Slipway that wrote it, or another state folder.",
        )


def _bring_to(connection: sqlite3.Connection, version: int, script: str) -> None:
    connection.executescript(f"BEGIN IMMEDIATE; {script} PRAGMA user_version = {version}; COMMIT;")


def _attempt(connection: sqlite3.Connection, change: Change) -> tuple[Any, Exception | None]:
    connection.execute("SAVEPOINT change")
    try:
        result, problem = change(connection), None
    except sqlite3.OperationalError:
        # An error of the file itself, such as a full disk, aborts the whole transaction.
        raise
    except Exception as error:
        connection.execute("ROLLBACK TO change")
        result, problem = None, error
    connection.execute("RELEASE change")
    return result, problem
