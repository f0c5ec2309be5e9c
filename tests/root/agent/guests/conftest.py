"""A node for containers whose disks are in memory."""

from __future__ import annotations

import hashlib
from pathlib import Path

import pytest

from agent.core import process
from agent.guest_model.lxc import query
from agent.guests.templates.store import STORE_DIR as TEMPLATES
from agent.node import config, hypervisor
from tests.unit.agent.own_node import mount, own_folders


@pytest.fixture(scope="module")
def _folders(tmp_path_factory):
    with own_folders(tmp_path_factory.mktemp("node")):
        # Thousands of commands write small files there, which takes longer through an overlay.
        for folder in (config.PATH.parent, Path("/var/lib")):
            folder.mkdir(exist_ok=True)
            mount("tmpfs", folder, "tmpfs")
        Path("/var/lib/libvirt").mkdir()
        archive = TEMPLATES / "debian.tar"
        archive.parent.mkdir(parents=True)
        archive.write_text("a system")
        digest = hashlib.sha256(archive.read_bytes()).hexdigest()
        (TEMPLATES / "SHA256SUMS").write_text(f"{digest}  debian.tar\n")
        yield


@pytest.fixture
def node_in_memory(_folders, monkeypatch):
    """No machines, and a network for containers; see disks_in_memory.new_node."""
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
    monkeypatch.setattr(query, "check_bridge", lambda _: None)
    monkeypatch.setattr(process, "execute", None)
