from __future__ import annotations

from types import SimpleNamespace

import pytest

from agent.monitoring.alerts import aliases, mail, smarthost_trust, spool
from agent.node import config


@pytest.fixture(autouse=True)
def node(tmp_path, monkeypatch):
    """The node's configuration, with its aliases and dma's queue in a folder of the test."""
    own = SimpleNamespace(fqdn="node1.example.org", templates=SimpleNamespace(proxy=""))
    monkeypatch.setattr(config, "load", lambda: own)
    monkeypatch.setattr(aliases, "ALIASES_PATH", tmp_path / "aliases")
    monkeypatch.setattr(spool, "SPOOL_DIR", tmp_path / "spool")
    monkeypatch.setattr(mail.write_dma_config, "__defaults__", (tmp_path / "dma",))
    monkeypatch.setattr(smarthost_trust, "PATH", tmp_path / "smarthost.json")
    return own
