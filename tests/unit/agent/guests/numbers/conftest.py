"""Members that share a store in memory. Each thread is one member, by default node1."""

import uuid
from contextlib import contextmanager
from contextvars import ContextVar
from types import SimpleNamespace

import pytest

from agent.cluster import local_daemons
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.pacemaker.guard import NoQuorumError
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.operation import Request
from agent.guests.numbers import holding, local, table
from agent.guests.numbers.operations import list_guest_numbers
from agent.ownership import owner
from agent.ownership.keys import CLAIMS, OwnershipClaim
from agent.runtime.dispatch import router
from tests.unit.agent.cluster.shared import Memory

NODES = ("node1", "node2", "node3")
OWN = ContextVar("own", default="node1")


class PerNode:
    """Stands for another object on each member."""

    def __init__(self, make):
        self._make = make

    def __getattr__(self, name):
        return getattr(self._make(OWN.get()), name)

    def __truediv__(self, name):
        return self._make(OWN.get()) / name


class Cluster(Memory):
    def __init__(self):
        super().__init__()
        self.formed = self.quorate = True
        self.online, self.writes, self.uuids = set(NODES), 0, {}
        self.local = {node: set() for node in NODES}

    def commit(self, changes, conditions=()):
        if not self.quorate:
            raise NoQuorumError
        self.writes += 1
        return super().commit(changes, conditions)

    @contextmanager
    def on(self, node):
        before = OWN.set(node)
        yield
        OWN.reset(before)

    def define(self, key, node="node1", *, like="", claim=True):
        self.local[node].add(key)
        self.uuids[key] = self.uuids.get(like) or uuid.uuid4()
        if claim:
            self.claim(key, node)

    def claim(self, key, node):
        CLAIMS[key].write(self, OwnershipClaim(node, ("0" * 64,)))

    def undefine(self, key, *, claim=True):
        for keys in self.local.values():
            keys.discard(key)
        if claim:
            CLAIMS[key].delete(self)

    def numbers(self):
        return {guest.key: guest.number for guest in list_guest_numbers(Request(), self)}

    def ask(self, operation, request, nodes):
        assert set(nodes) <= self.online
        answers = {}
        for node in nodes:
            with self.on(node):
                answers[node] = SimpleNamespace(result=lambda value=operation(request): value)
        return answers

    @property
    def view(self):
        return SimpleNamespace(online=self.online)

    def refresh(self):
        pass

    def publish(self, keys, _cluster):
        for key in self.local[OWN.get()].intersection(keys):
            self.claim(key, OWN.get())


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    made = Cluster()

    def read_definition(key, *_):
        return f"<domain><name>x</name><uuid>{made.uuids[key]}</uuid></domain>"

    for module, name, value in (
        (local_daemons, "is_cluster_configured", lambda: made.formed),
        (router, "call_in_parallel", made.ask),
        (owner, "list_members", lambda: set(NODES)),
        (owner, "read_active_nodes", lambda *_: {}),
        (ClusterSnapshot, "texts", lambda _self: made.texts()),
        (ClusterSnapshot, "commit", lambda _self, *arguments: made.commit(*arguments)),
        (ClusterSnapshot, "view", property(lambda _self: made.view)),
        (holding, "ClusterSnapshot", lambda: made),
        (table, "read_known_definition", read_definition),
        (table, "local_node_name", OWN.get),
        (holding, "local_node_name", OWN.get),
        (holding, "publish", made.publish),
        (local, "list_local_keys", lambda _: made.local[OWN.get()]),
        (local, "list_ha_markers", frozenset),
        (local, "LOCKS", PerNode(lambda node: tmp_path / node / "locks")),
        (local, "STORE", PerNode(lambda node: LocalRecordStore(tmp_path / node / "store"))),
    ):
        monkeypatch.setattr(module, name, value)
    return made
