"""Choosing the member for a new guest."""

from types import SimpleNamespace

import pytest

from agent.core.errors import SlipwayError
from agent.guests.placement import choice, operations
from agent.guests.placement.operations import GuestNeeds, NodeRoom

GIB = 1 << 30


def room(free, suitable=True):
    return NodeRoom(is_suitable=suitable, free_memory_bytes=free)


@pytest.mark.parametrize(
    "rooms, chosen",
    [
        ({"a": room(GIB), "b": room(2 * GIB), "c": room(3 * GIB)}, "c"),
        ({"a": room(GIB + 4096), "b": room(GIB), "c": room(GIB)}, "b"),
        ({"a": room(-GIB), "b": room(-2 * GIB), "c": room(GIB, False)}, "a"),
        ({"a": room(GIB, False)}, ""),
    ],
)
def test_the_suitable_node_with_most_free_memory_is_chosen(rooms, chosen):
    assert choice.select_roomiest(rooms, "b") == chosen


def test_members_in_maintenance_or_without_an_answer_are_skipped(monkeypatch):
    def call(_operation, _request, node):
        if node == "old":
            raise SlipwayError("no service")
        return room({"a": GIB, "b": 2 * GIB, "busy": 9 * GIB}[node])

    view = SimpleNamespace(online=("a", "b", "busy", "old"))
    monkeypatch.setattr(choice.local_daemons, "is_cluster_configured", lambda: True)
    monkeypatch.setattr(choice.crm_mon, "read_pacemaker", lambda: view)
    monkeypatch.setattr(choice.Cib, "texts", lambda _self: {"maintenance-busy": "1"})
    monkeypatch.setattr(choice.router, "call", call)
    assert choice.choose_node(GuestNeeds()) == "b"


def test_a_node_needs_the_storages_bridges_and_files(monkeypatch, tmp_path):
    monkeypatch.setattr(operations, "read_storage_states", lambda: {"up": 1, "down": 0})
    monkeypatch.setattr(operations, "list_bridges", lambda: ["vmbr0"])
    monkeypatch.setattr(operations.query, "list_guests", lambda: [])
    good = {"storages": ["up"], "bridges": ["vmbr0"], "files": [tmp_path]}
    empty = operations.measure_room(GuestNeeds(**good))
    assert empty.is_suitable
    for bad in ({"storages": ["down"]}, {"bridges": ["vmbr1"]}, {"files": [tmp_path / "none"]}):
        assert not operations.measure_room(GuestNeeds(**good | bad)).is_suitable
    stopped = SimpleNamespace(memory_bytes=5, state="stopped")
    monkeypatch.setattr(operations.query, "list_guests", lambda: [stopped])
    assert operations.measure_room(GuestNeeds()).free_memory_bytes == empty.free_memory_bytes - 5
