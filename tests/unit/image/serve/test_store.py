"""The state file: a change is whole or not there, and one that fails harms no other."""

from __future__ import annotations

import sqlite3
import threading
from contextlib import closing
from pathlib import Path

import pytest

from image.serve import allocation, machines
from image.serve.preview import preview_answer
from image.serve.store import StateDatabase, StoreError
from tests.places import DATA
from tests.unit.image.serve.server import read_schema
from tests.unit.image.serve.site import site


def test_changes_are_there_after_opening_again(tmp_path: Path) -> None:
    store = StateDatabase(tmp_path / "state.sqlite")
    assert store.change(lambda db: allocation.allocate_number(db, "a", 1)).result(30) == 1
    store.close()
    store = StateDatabase(tmp_path / "state.sqlite")
    assert store.change(lambda db: allocation.allocate_number(db, "a", 1)).result(30) == 1
    assert store.change(lambda db: allocation.allocate_number(db, "a", 2)).result(30) == 2
    store.close()
    assert (tmp_path / "state.sqlite").stat().st_mode & 0o777 == 0o600


def test_one_that_fails_leaves_no_trace(tmp_path: Path) -> None:
    store = StateDatabase(tmp_path / "state.sqlite")

    def fails(db: sqlite3.Connection) -> None:
        allocation.allocate_number(db, "a", 1)
        raise ValueError("no")

    # Held up, so that all three are in one transaction.
    gate = threading.Event()
    held = store.change(lambda db: gate.wait(30))
    failing = store.change(fails)
    good = store.change(lambda db: allocation.allocate_number(db, "a", 2))
    gate.set()
    assert held.result(30)
    with pytest.raises(ValueError):
        failing.result(30)
    assert good.result(30) == 1
    store.close()


def test_another_version(tmp_path: Path) -> None:
    StateDatabase(tmp_path / "state.sqlite").close()
    with sqlite3.connect(tmp_path / "state.sqlite") as db:
        db.execute("PRAGMA user_version = 99")
    db.close()
    with pytest.raises(StoreError, match="version 99"):
        StateDatabase(tmp_path / "state.sqlite")


def write_old_state(path: Path, version: int) -> None:
    """A state with the schema of a released version, and a machine with an address and a log."""
    with closing(sqlite3.connect(path)) as db:
        db.executescript((DATA / f"released/netboot/schema-{version}.sql").read_text())
        db.executescript(
            f"""
            INSERT INTO machines (id, fqdn, state, boot, seen_at, changed_at)
                VALUES (7, 'a', 'ready', 'disk', 1, 1), (8, 'b', 'seen', 'hold', 1, 1);
            INSERT INTO macs VALUES ('52:54:00:00:00:07', 7);
            INSERT INTO numbers VALUES ('address 192.0.2.0/24', '192.0.2.1', 7);
            INSERT INTO logs VALUES (1, 7, 1, 1, 'installer', 'Büro');
            PRAGMA user_version = {version};
            """
        )


@pytest.mark.parametrize("version", [1, 2])
def test_the_state_of_a_released_version_is_migrated(tmp_path: Path, version: int) -> None:
    write_old_state(tmp_path / "state.sqlite", version)
    with closing(StateDatabase(tmp_path / "new.sqlite")) as new:
        current = read_schema(new)
    # In version 1 a MAC address belonged to one machine.
    share = "INSERT OR IGNORE INTO macs VALUES ('52:54:00:00:00:07', 8)"
    for _ in range(2):
        with closing(StateDatabase(tmp_path / "state.sqlite")) as store:
            assert read_schema(store) == current
            assert [x.has_node for x in machines.all_machines(store.reader)] == [False, True]
            store.change(lambda db: db.execute(share)).result(30)
            assert [row[0] for row in store.reader.execute("SELECT machine FROM macs")] == [7, 8]
            log = store.reader.execute("SELECT text, bytes FROM logs").fetchone()
            assert tuple(log) == ("Büro", 5)
            given = store.change(
                lambda db: [allocation.allocate_address(db, "192.0.2.0/24", x) for x in (7, 8)]
            )
            assert given.result(30) == ["192.0.2.1", "192.0.2.2"]


@pytest.mark.parametrize("version", [1, 2])
def test_a_preview_reads_an_old_state_without_changing_it(tmp_path: Path, version: int) -> None:
    state = tmp_path / "what? #1 100%.sqlite"
    write_old_state(state, version)
    before = state.read_bytes()
    rendered, _ = preview_answer(site(tmp_path), state, "52:54:00:00:00:07")
    assert "10.0.0.10/16" in rendered.shown and state.read_bytes() == before


def test_the_state_has_a_size_limit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("image.serve.store.MAXIMUM_BYTES", 1 << 20)
    add = "INSERT INTO kits VALUES ('lab', 'node1', ?)"
    with closing(StateDatabase(tmp_path / "state.sqlite")) as store:
        with pytest.raises(StoreError, match="full"):
            store.change(lambda db: db.execute(add, ("x" * (2 << 20),))).result(30)
        store.change(lambda db: db.execute(add, ("x",))).result(30)


def test_no_database(tmp_path: Path) -> None:
    (tmp_path / "state.sqlite").write_bytes(b"this is no database file, at all" * 99)
    with pytest.raises(StoreError, match="cannot be opened"):
        StateDatabase(tmp_path / "state.sqlite")


def test_addresses(tmp_path: Path) -> None:
    store = StateDatabase(tmp_path / "state.sqlite")

    def address(machine: int, network: str = "192.0.2.0/29") -> str:
        return store.change(
            lambda db: allocation.allocate_address(db, network, machine, 3, {"192.0.2.4"})
        ).result(30)

    assert [address(machine) for machine in (1, 2, 1, 3)] == [
        "192.0.2.3",
        "192.0.2.5",
        "192.0.2.3",
        "192.0.2.6",
    ]
    with pytest.raises(allocation.PoolExhaustedError):
        address(4)
    assert address(1, "2001:db8::/64") == "2001:db8::3"
    store.close()


def test_an_address_that_somebody_else_has_is_given_to_nobody(tmp_path: Path) -> None:
    store = StateDatabase(tmp_path / "state.sqlite")

    def address(machine: int) -> str:
        return store.change(
            lambda db: allocation.allocate_address(db, "192.0.2.0/29", machine)
        ).result(30)

    def give_up(*found: str) -> None:
        store.change(lambda db: allocation.exclude_conflicting_addresses(db, found)).result(30)

    assert [address(machine) for machine in (1, 2)] == ["192.0.2.1", "192.0.2.2"]
    give_up("192.0.2.1")
    assert address(1) == "192.0.2.3"
    give_up("192.0.2.3", "192.0.2.2")
    assert [address(machine) for machine in (2, 3, 1)] == ["192.0.2.4", "192.0.2.5", "192.0.2.6"]
    assert store.change(lambda db: allocation.list_allocated_addresses(db, 1)).result(30) == {
        "192.0.2.6"
    }
    store.close()


def test_the_smallest_networks(tmp_path: Path) -> None:
    store = StateDatabase(tmp_path / "state.sqlite")

    def address(machine: int, network: str, first: int = 1) -> str:
        return store.change(
            lambda db: allocation.allocate_address(db, network, machine, first)
        ).result(30)

    # Both ends of a line between two routers are hosts (RFC 3021).
    assert [address(machine, "192.0.2.0/31", 0) for machine in (1, 2)] == ["192.0.2.0", "192.0.2.1"]
    assert [address(machine, "192.0.2.8/30") for machine in (1, 2)] == ["192.0.2.9", "192.0.2.10"]
    for network in ("192.0.2.0/31", "192.0.2.8/30"):
        with pytest.raises(allocation.PoolExhaustedError):
            address(3, network, 0 if network.endswith("31") else 1)
    store.close()


def test_a_counter_begins_where_it_is_told_and_ends(tmp_path: Path) -> None:
    store = StateDatabase(tmp_path / "state.sqlite")

    def count(machine: int, first: int) -> int:
        return store.change(lambda db: allocation.allocate_number(db, "a", machine, first)).result(
            30
        )

    assert [count(7, 0), count(1, 10), count(2, 10), count(3, 50), count(4, 1)] == [
        0,
        10,
        11,
        50,
        51,
    ]
    assert count(5, 2**31 - 1) == 2**31 - 1
    with pytest.raises(allocation.PoolExhaustedError):
        count(6, 1)
    store.close()


def test_a_file_that_fails_loses_the_changes_that_wait_and_no_other(tmp_path: Path) -> None:
    store = StateDatabase(tmp_path / "state.sqlite")
    running, gate = threading.Event(), threading.Event()

    def hold(db: sqlite3.Connection) -> bool:
        running.set()
        return gate.wait(30)

    held = store.change(hold)
    # What comes from now on is in the next transaction.
    assert running.wait(30)
    lost = store.change(lambda db: allocation.allocate_number(db, "a", 1))
    # As sqlite says of a full disk.
    failing = store.change(lambda db: db.execute("SELECT * FROM nothing"))
    gate.set()
    assert held.result(30)
    for change in (lost, failing):
        with pytest.raises(StoreError, match="cannot be written"):
            change.result(30)
    assert store.change(lambda db: allocation.allocate_number(db, "a", 2)).result(30) == 1
    store.close()


def test_what_was_removed_is_not_in_the_file(tmp_path: Path) -> None:
    """And a change is on the disk when it is said to be."""
    store = StateDatabase(tmp_path / "state.sqlite")
    for statement in ("CREATE TABLE kit AS SELECT 'a secret' AS text", "DELETE FROM kit"):
        store.change(lambda db, statement=statement: db.execute(statement).rowcount).result(30)
    settings = ("secure_delete", "synchronous", "foreign_keys", "journal_mode")
    asked = store.change(lambda db: [db.execute(f"PRAGMA {x}").fetchone()[0] for x in settings])
    assert asked.result(30) == [1, 2, 1, "wal"]
    store.close()
    assert b"a secret" not in (tmp_path / "state.sqlite").read_bytes()
