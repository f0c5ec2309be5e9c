"""Packages of the cluster's stack are held by apt itself."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.cluster import package_holds
from agent.core.process import run
from tests.places import TOP
from tests.unit.agent.own_node import own_folders


def wanted() -> str:
    return run(["dpkg-query", "--show", "--showformat=${db:Status-Want}", "pacemaker"]).stdout


def test_updates_come_only_between_release_and_hold(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The others are on nodes alone.
    monkeypatch.setattr(package_holds, "PACKAGES", ("pacemaker",))
    with own_folders(tmp_path):
        for _ in range(2):
            package_holds.hold_packages()
            assert package_holds.are_held() and wanted() == "hold"
        run(["dpkg", "--set-selections"], input="pacemaker install\n")
        assert not package_holds.are_held()
        package_holds.hold_packages()
        assert wanted() == "hold"
        package_holds.release_packages()
        assert not package_holds.are_held() and wanted() == "install"


def test_what_is_held_is_of_the_nodes_stack() -> None:
    stack = (TOP / "image/stacks/kvm-ha.toml").read_text()
    assert all(name and f'"{name}"' in stack for name in package_holds.PACKAGES)
