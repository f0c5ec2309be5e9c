"""The guests of a node, as LXC's own program tells it."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.guest_model.lxc.model import LXC_DIR, METADATA_FILE
from agent.guests import query
from agent.guests.model import Guest
from agent.node import hypervisor
from tests.unit.agent.own_node import own_folders, stand_in

# As LXC 6.0.4 prints it.
LISTED = """NAME  STATE   IPV4                    IPV6
db    STOPPED -                       -
other RUNNING 10.0.3.9                -
web   RUNNING 192.0.2.7, 198.51.100.7 2001:db8::7
"""


def test_containers_are_asked_for_at_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(hypervisor, "list_vms", lambda: ())
    with own_folders(tmp_path):
        for name in ("db", "half", "web"):
            (LXC_DIR / name).mkdir()
            (LXC_DIR / name / METADATA_FILE).touch()
        for name in ("db", "web"):
            (LXC_DIR / name / "config").write_text("lxc.cgroup2.memory.max = 64M\n")
        stand_in("lxc-ls", f"echo >>/etc/asked\ncat <<'END'\n{LISTED}END")
        found = {guest.name: guest for guest in query.list_guests()}
        assert Path("/etc/asked").read_text() == "\n"
    assert found == {
        "db": _container("db", state="stopped", memory_bytes=64 << 20),
        "half": _container("half", state="other", memory_bytes=0),
        "web": _container(
            "web",
            state="running",
            memory_bytes=64 << 20,
            addresses=("192.0.2.7", "198.51.100.7", "2001:db8::7"),
        ),
    }


def _container(name: str, **more: object) -> Guest:
    known = {"kind": "container", "name": name, "cores": 0, "start_at_boot": False}
    return Guest.model_validate(known | more)
