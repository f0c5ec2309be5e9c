"""`slipway container`: what it prints of LXC's containers."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import ContainerMetadata
from agent.node.storage import Directory

RECORD = ContainerMetadata(
    storage=Directory(path=Path("/srv")), disk_bytes=4 << 30, template="debian/13"
)


def listed(configuration: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(query, "list_containers", lambda: ("db",))
    monkeypatch.setattr(query, "read_metadata", lambda _: RECORD)
    monkeypatch.setattr(query, "read_configuration", lambda _: configuration)
    monkeypatch.setattr(query, "list_states_and_addresses", lambda: {"db": ("STOPPED", ())})


@pytest.mark.parametrize(
    ("cpu", "memory", "cores", "size"),
    [
        ("150000 100000", "536870912", 1.5, 512 << 20),
        ("50000", "512M", 0.5, 512 << 20),
        ("max 100000", "max", 0, 0),
        ("max", "1g", 0, 1 << 30),
        ("", "", 0, 0),
    ],
)
def test_limits_as_the_kernel_takes_them(
    cpu: str,
    memory: str,
    cores: float,
    size: int,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    configuration = f"lxc.cgroup2.cpu.max = {cpu}\nlxc.cgroup2.memory.max = {memory}\n"
    listed(configuration, monkeypatch)
    assert main(["container", "list", "--json"]) == 0
    (row,) = json.loads(capsys.readouterr().out)
    assert (row["cores"], row["memory_bytes"]) == (cores, size)


def test_a_container_without_limits(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    listed("lxc.start.auto = 1\n", monkeypatch)
    assert main(["container", "list"]) == 0
    said = capsys.readouterr().out
    assert "all memory" in said and "all cores" in said and "starts at boot" in said
