"""The state that 0.4.0 wrote opens whole, and the nodes that it had lost sight of are known."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from image.serve import machines, store
from image.serve.states import MachineStatus
from tests.places import DATA
from tests.unit.image.serve.server import Make, Server, read_schema

# What happened to each machine in 0.4.0, and its state, node and pending erasure now.
MACHINES = {
    1: ("ready", ("ready", "ready", False)),
    2: ("installed", ("installed", "installed", False)),
    3: ("agent failed", ("failed", "failed", False)),
    4: ("agent failed, Hold", ("held", "failed", False)),
    5: ("agent failed, Hold, Retry", ("failed", "failed", False)),
    6: ("agent failed, Hold, Approve", ("failed", "failed", False)),
    7: ("ready, Install again", ("approved", "ready", True)),
    8: ("ready, Install again, Hold", ("held", "ready", True)),
    9: ("ready, Install again, Hold, Retry", ("ready", "ready", False)),
    10: ("ready, Install again, failed at once", ("failed", "ready", False)),
    11: ("ready, Install again, failed after the plan, Hold", ("held", "failed", False)),
    12: ("ready, Install again, failed after erasing", ("failed", None, False)),
    13: ("ready, Install again, answered", ("installing", "ready", True)),
    14: ("unknown node", ("installed", "installed", False)),
    15: ("unknown node, Install again, Hold", ("held", "installed", True)),
    16: ("restarted without a result, Hold", ("held", "failed", False)),
    17: ("blank", ("approved", None, False)),
    18: ("blank, Hold", ("held", None, False)),
    19: ("blank, failed, Hold", ("held", None, False)),
    20: ("blank, answered", ("installing", None, False)),
    21: ("ready, a program's retry", ("ready", "ready", False)),
}
SENT_BACK = (5, 6, 9, 21)


def read_tables(db: sqlite3.Connection) -> dict[str, list[dict[str, object]]]:
    db.row_factory = sqlite3.Row
    names = [row[0] for row in db.execute("SELECT name FROM sqlite_schema WHERE type = 'table'")]
    return {name: [dict(row) for row in db.execute(f"SELECT * FROM {name}")] for name in names}


@pytest.fixture
def stored(tmp_path: Path) -> dict[str, list[dict[str, object]]]:
    with closing(sqlite3.connect(tmp_path / "state.sqlite")) as db:
        db.executescript((DATA / "released/netboot/state-0.4.0.sql").read_text())
        return read_tables(db)


@pytest.fixture(params=[3, 4])
def server(request, stored: object, make: Make, tmp_path: Path) -> Server:
    if request.param == 4:
        with closing(sqlite3.connect(tmp_path / "state.sqlite")) as db:
            db.executescript(f"{store.MIGRATIONS[3]} PRAGMA user_version = 4;")
    return make()


def test_nodes_and_pending_erasures_are_recovered(server: Server) -> None:
    found = {story: server.machine(number).standing for number, (story, _) in MACHINES.items()}
    assert found == {story: MachineStatus(*status) for story, status in MACHINES.values()}
    assert server.machine(5).reason == "no pool"


def test_nothing_is_lost(stored, server: Server, tmp_path: Path) -> None:
    now = read_tables(server.store.reader)
    for old, new in zip(stored.pop("machines"), now.pop("machines"), strict=True):
        moved = {"state", "reason", "percent", "changed_at"} if old["id"] in SENT_BACK else set()
        assert all(new[name] == old[name] for name in old.keys() - moved - {"boot"})
    assert {token.pop("bmc_client") for token in now["tokens"]} == {None}
    added = now["events"][len(stored["events"]) :]
    assert tuple(event["machine"] for event in added) == SENT_BACK
    assert now == stored | {"events": stored["events"] + added}
    (tmp_path / "new").mkdir()
    with closing(Server(server.loaded, tmp_path / "new").store) as new_store:
        assert read_schema(server.store) == read_schema(new_store)


def test_only_confirmed_erasures_take_place(server: Server) -> None:
    nodes = [machine for machine in machines.all_machines(server.store.reader) if machine.has_node]
    assert [x.id for x in nodes if x.boot == "install"] == [7]
    answer = server.install(7, "node7")
    assert (answer["wipe"], answer["global"]["fqdn"]) == ("selected", "node7.example.org")
    for number, button, state in ((4, "approve", "failed"), (8, "keep", "ready")):
        server.press(server.machine(number), button)
        decision = server.boot(number)
        assert (decision.machine.state, decision.boot) == (state, "disk")
