"""The state file: a change is whole or not there, and one that fails harms no other."""

from __future__ import annotations

import sqlite3
import threading
from pathlib import Path

import pytest

from image.serve import numbers
from image.serve.store import Store, StoreError


def test_changes_are_there_after_opening_again(tmp_path: Path) -> None:
    store = Store(tmp_path / "state.sqlite")
    assert store.change(lambda db: numbers.counter(db, "a", 1)).result(30) == 1
    store.close()
    store = Store(tmp_path / "state.sqlite")
    assert store.change(lambda db: numbers.counter(db, "a", 1)).result(30) == 1
    assert store.change(lambda db: numbers.counter(db, "a", 2)).result(30) == 2
    store.close()
    assert (tmp_path / "state.sqlite").stat().st_mode & 0o777 == 0o600


def test_one_that_fails_leaves_no_trace(tmp_path: Path) -> None:
    store = Store(tmp_path / "state.sqlite")

    def fails(db: sqlite3.Connection) -> None:
        numbers.counter(db, "a", 1)
        raise ValueError("no")

    # Held up, so that all three are in one transaction.
    gate = threading.Event()
    held = store.change(lambda db: gate.wait(30))
    failing = store.change(fails)
    good = store.change(lambda db: numbers.counter(db, "a", 2))
    gate.set()
    assert held.result(30)
    with pytest.raises(ValueError):
        failing.result(30)
    assert good.result(30) == 1
    store.close()


def test_another_version(tmp_path: Path) -> None:
    Store(tmp_path / "state.sqlite").close()
    with sqlite3.connect(tmp_path / "state.sqlite") as db:
        db.execute("PRAGMA user_version = 99")
    db.close()
    with pytest.raises(StoreError, match="version 99"):
        Store(tmp_path / "state.sqlite")


def test_a_state_of_version_1_is_taken_over(tmp_path: Path) -> None:
    """There an address belonged to one machine."""
    Store(tmp_path / "state.sqlite").close()
    with sqlite3.connect(tmp_path / "state.sqlite") as db:
        db.executescript(
            """
            DROP TABLE macs;
            CREATE TABLE macs (
                mac TEXT PRIMARY KEY,
                machine INTEGER NOT NULL REFERENCES machines (id) ON DELETE CASCADE
            ) STRICT, WITHOUT ROWID;
            CREATE INDEX macs_of_machine ON macs (machine);
            INSERT INTO machines (id, state, boot, seen_at, changed_at)
                VALUES (7, 'ready', 'disk', 1, 1), (8, 'seen', 'hold', 1, 1);
            INSERT INTO macs VALUES ('52:54:00:00:00:07', 7);
            PRAGMA user_version = 1;
            """
        )
    db.close()
    for _ in range(2):
        store = Store(tmp_path / "state.sqlite")
        add = "INSERT OR IGNORE INTO macs VALUES ('52:54:00:00:00:07', 8)"
        store.change(lambda db: db.execute(add)).result(30)
        assert [row["machine"] for row in store.reader.execute("SELECT machine FROM macs")] == [
            7,
            8,
        ]
        store.close()


def test_no_database(tmp_path: Path) -> None:
    (tmp_path / "state.sqlite").write_bytes(b"this is no database file, at all" * 99)
    with pytest.raises(StoreError, match="cannot be opened"):
        Store(tmp_path / "state.sqlite")


def test_addresses(tmp_path: Path) -> None:
    store = Store(tmp_path / "state.sqlite")

    def address(machine: int, network: str = "192.0.2.0/29") -> str:
        return store.change(
            lambda db: numbers.address(db, network, machine, 3, {"192.0.2.4"})
        ).result(30)

    assert [address(machine) for machine in (1, 2, 1, 3)] == [
        "192.0.2.3",
        "192.0.2.5",
        "192.0.2.3",
        "192.0.2.6",
    ]
    with pytest.raises(numbers.OutOfNumbers):
        address(4)
    assert address(1, "2001:db8::/64") == "2001:db8::3"
    store.close()


def test_an_address_that_somebody_else_has_is_given_to_nobody(tmp_path: Path) -> None:
    store = Store(tmp_path / "state.sqlite")

    def address(machine: int) -> str:
        return store.change(lambda db: numbers.address(db, "192.0.2.0/29", machine)).result(30)

    def give_up(*found: str) -> None:
        store.change(lambda db: numbers.give_up(db, found)).result(30)

    assert [address(machine) for machine in (1, 2)] == ["192.0.2.1", "192.0.2.2"]
    give_up("192.0.2.1")
    assert address(1) == "192.0.2.3"
    give_up("192.0.2.3", "192.0.2.2")
    assert [address(machine) for machine in (2, 3, 1)] == ["192.0.2.4", "192.0.2.5", "192.0.2.6"]
    assert store.change(lambda db: numbers.addresses(db, 1)).result(30) == {"192.0.2.6"}
    store.close()


def test_the_smallest_networks(tmp_path: Path) -> None:
    store = Store(tmp_path / "state.sqlite")

    def address(machine: int, network: str, first: int = 1) -> str:
        return store.change(lambda db: numbers.address(db, network, machine, first)).result(30)

    # Both ends of a line between two routers are hosts (RFC 3021).
    assert [address(machine, "192.0.2.0/31", 0) for machine in (1, 2)] == ["192.0.2.0", "192.0.2.1"]
    assert [address(machine, "192.0.2.8/30") for machine in (1, 2)] == ["192.0.2.9", "192.0.2.10"]
    for network in ("192.0.2.0/31", "192.0.2.8/30"):
        with pytest.raises(numbers.OutOfNumbers):
            address(3, network, 0 if network.endswith("31") else 1)
    store.close()


def test_a_counter_begins_where_it_is_told_and_ends(tmp_path: Path) -> None:
    store = Store(tmp_path / "state.sqlite")

    def count(machine: int, first: int) -> int:
        return store.change(lambda db: numbers.counter(db, "a", machine, first)).result(30)

    assert [count(7, 0), count(1, 10), count(2, 10), count(3, 50), count(4, 1)] == [
        0,
        10,
        11,
        50,
        51,
    ]
    assert count(5, 2**31 - 1) == 2**31 - 1
    with pytest.raises(numbers.OutOfNumbers):
        count(6, 1)
    store.close()


def test_a_file_that_fails_loses_the_changes_that_wait_and_no_other(tmp_path: Path) -> None:
    store = Store(tmp_path / "state.sqlite")
    running, gate = threading.Event(), threading.Event()

    def hold(db: sqlite3.Connection) -> bool:
        running.set()
        return gate.wait(30)

    held = store.change(hold)
    # What comes from now on is in the next transaction.
    assert running.wait(30)
    lost = store.change(lambda db: numbers.counter(db, "a", 1))
    # As sqlite says of a full disk.
    failing = store.change(lambda db: db.execute("SELECT * FROM nothing"))
    gate.set()
    assert held.result(30)
    for change in (lost, failing):
        with pytest.raises(StoreError, match="cannot be written"):
            change.result(30)
    assert store.change(lambda db: numbers.counter(db, "a", 2)).result(30) == 1
    store.close()


def test_what_was_removed_is_not_in_the_file(tmp_path: Path) -> None:
    """And a change is on the disk when it is said to be."""
    store = Store(tmp_path / "state.sqlite")
    for statement in ("CREATE TABLE kit AS SELECT 'a secret' AS text", "DELETE FROM kit"):
        store.change(lambda db, statement=statement: db.execute(statement).rowcount).result(30)
    settings = ("secure_delete", "synchronous", "foreign_keys", "journal_mode")
    asked = store.change(lambda db: [db.execute(f"PRAGMA {x}").fetchone()[0] for x in settings])
    assert asked.result(30) == [1, 2, 1, "wal"]
    store.close()
    assert b"a secret" not in (tmp_path / "state.sqlite").read_bytes()
