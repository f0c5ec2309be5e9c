"""Choosing the member for a new guest."""

import time
from types import SimpleNamespace

import pytest

from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.guests.placement import choice, load, operations
from agent.guests.placement.operations import GuestNeeds, NodeRoom
from agent.monitoring.usage import files
from agent.monitoring.usage.identity import name_history
from agent.monitoring.usage.model import Sample
from tests.places import DATA

GIB = 1 << 30


def room(free, suitable=True):
    return NodeRoom(
        is_suitable=suitable, free_memory_bytes=free, memory_bytes=16 * GIB, cores=1, busy_cores=0
    )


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
        if node == "silent":
            raise SlipwayError("no service")
        return room({"a": GIB, "b": 2 * GIB, "busy": 9 * GIB}[node])

    view = SimpleNamespace(online=("a", "b", "busy", "silent"))
    monkeypatch.setattr(choice.local_daemons, "is_cluster_configured", lambda: True)
    cluster = SimpleNamespace(view=view, texts=lambda: {"maintenance-busy": "1"})
    monkeypatch.setattr(choice, "ClusterSnapshot", lambda: cluster)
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


def test_a_node_reports_the_recent_load_and_the_ties_of_its_guests(monkeypatch, tmp_path):
    names = {"vm-gpu": "passthrough.xml", "vm-web": "cloud-image.xml", "container-a": "mounts.conf"}
    texts = {key: (DATA / "guests" / name).read_text() for key, name in names.items()}
    for module, name, value in (
        (files, "FOLDER", tmp_path),
        (load, "read_storage_kinds", dict),
        (load, "read_storage_states", dict),
        (load, "read_node_networks", lambda _: {}),
        (load, "read_active_guests", lambda _: dict.fromkeys([*texts, "vm-gone"], True)),
        (load, "read_definition", texts.get),
        (load.hypervisor, "read_definition", lambda name: texts.get(f"vm-{name}")),
    ):
        monkeypatch.setattr(module, name, value)
    history, now = name_history("container-a", texts["container-a"]), int(time.time())
    for minute in range(-30, 1):
        seconds = 90 * max(minute + 15, 0)
        files.record_sample(history, Sample(seconds, 2, 1000, GIB, 0, 0, 0, 0), now + 60 * minute)
    found = load.read_node_load(Request()).guests
    assert (found["container-a"].busy_cores, found["container-a"].memory) == (1.5, 1000)
    assert found.keys() == texts.keys() and all(each.fixed for each in found.values())
    assert found["vm-web"].memory >= GIB and found["vm-web"].networks
