"""Deleting a guest is a way out of a full system disk, so it must not need space."""

from contextlib import contextmanager
from pathlib import Path

import pytest

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.files import write_atomically
from agent.core.process import run
from agent.guests.settings import kept
from agent.guests.settings.events import keeping_settings
from agent.ownership.identity import identify
from agent.ownership.names import is_on_this_node
from agent.storage.images import POOL_PATH
from tests.root.agent.guests.settings.guests import create, delete, protect, read_ports
from tests.unit.agent.own_node import fill

STATE = Path("/var/lib/slipway")


@pytest.fixture(autouse=True)
def kept_in_state(monkeypatch):
    monkeypatch.setattr(kept, "FOLDER", STATE / "kept-settings")


@contextmanager
def full_state(folder):
    run(["mount", "-t", "tmpfs", "-o", "size=32m", "tmpfs", folder])
    run(["cp", "--archive", "--one-file-system", f"{STATE}/.", folder])
    run(["mount", "--move", folder, STATE])
    try:
        fill(STATE)
        yield
    finally:
        run(["umount", "--lazy", STATE])


@pytest.mark.parametrize("kind", ["vm", "container"])
def test_a_guest_is_deleted(node, tmp_path, kind):
    create(kind, "web")
    protect("web")
    with full_state(tmp_path):
        delete(kind, "web")
    assert not is_on_this_node(kind, "web") and not list(POOL_PATH.rglob("*web*"))


def test_a_guest_gives_up_no_settings_that_cannot_be_kept(node, tmp_path):
    create("vm", "web")
    protect("web")
    with full_state(tmp_path), pytest.raises(OSError, match="No space"):
        with keeping_settings(identify("vm-web"), ClusterSnapshot()):
            delete("vm", "web")
    assert is_on_this_node("vm", "web") and read_ports("web") == [22]


def test_the_error_names_the_file(node, tmp_path):
    with full_state(tmp_path), pytest.raises(OSError, match=f"No space.*{STATE}/new'"):
        write_atomically(STATE / "new", "text")
