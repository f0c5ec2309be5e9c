"""What only members of a cluster can do says so on a node that belongs to none."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.__main__ import main
from tests.unit.agent.own_node import own_folders

COMMANDS = (
    "cluster processor",
    "cluster remove node2",
    "cluster status",
    "ha add web",
    "ha list",
    "maintenance off node1",
    "maintenance on node1",
    "maintenance rule web stop",
    "maintenance status",
    "replicate create web node2",
)


@pytest.mark.parametrize("command", COMMANDS)
def test_a_lone_node(command: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with own_folders(tmp_path):
        assert main(command.split()) == 1
    said = capsys.readouterr().err
    assert "this node belongs to no cluster" in said
    assert "slipway join TOKEN" in said
