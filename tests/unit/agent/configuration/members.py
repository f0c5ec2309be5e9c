"""Nodes that share a configuration, with a directory in the place of the CIB."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.cluster.local_store import LocalRecordStore
from agent.configuration import commit, node, paths, store, take_over
from agent.configuration.secrets import transfer
from agent.core.caller import Caller, Role, acting_as


class Members:
    """The test runs on node1, the founder, until it calls `use`. Other attributes may be set."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder, self._patch = folder, monkeypatch
        self.cib = LocalRecordStore(folder / "cib")
        self.online = {"node1", "node2", "node3"}
        self.standalone: set[str] = set()
        self.quorate = True
        monkeypatch.setattr(store, "find_cluster", self._find_cluster)
        monkeypatch.setattr(store, "has_quorum", lambda: self.quorate)
        monkeypatch.setattr(store, "is_online", lambda name: self.quorate)
        monkeypatch.setattr(transfer, "_list_online_peers", lambda: self.online - {self.name})
        monkeypatch.setattr(transfer, "call", self._call)
        monkeypatch.setattr(transfer, "call_in_parallel", self._call_all)
        for module in (commit, node, take_over):
            monkeypatch.setattr(module, "local_node_name", lambda: self.name)
        self.use("node1")

    def use(self, name: str) -> None:
        """Continue on another node."""
        self.name = name
        self._patch.setattr(paths, "STATE", self.folder / name / "state")
        self._patch.setattr(paths, "RUNTIME", self.folder / name / "run")
        self._patch.setattr(paths, "INITIAL_FILE", self.folder / name / "initial.toml")

    def _find_cluster(self, _shared=None):
        if self.name in self.standalone:
            return None
        return store.Cluster("lab", self.cib, is_founder=self.name == "node1")

    def _call(self, operation, request, name):
        origin = self.name
        self.use(name)
        try:
            with acting_as(Caller("", Role.ADMINISTRATOR, origin=origin)):
                return operation(operation.parse_request(request.model_dump(mode="json")))
        finally:
            self.use(origin)

    def _call_all(self, operation, request, names):
        for name in names:
            self._call(operation, request, name)
        return {}
