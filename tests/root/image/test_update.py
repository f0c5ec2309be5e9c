"""A newer package is installed on a node."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.core.process import run
from tests.places import TOP
from tests.unit.agent.own_node import own_folders

SCRIPT = TOP / "config-templates/package/DEBIAN/postinst"


@pytest.mark.parametrize("is_node", [True, False], ids=["node", "image"])
@pytest.mark.parametrize("reason", ["configure", "triggered"])
def test_it_brings_the_boot_loader_up_to_date(reason, is_node, tmp_path):
    """A node has ESPs; the tree that an image is made from has none."""
    programs, asked = tmp_path / "programs", tmp_path / "asked"
    programs.mkdir()
    asked.touch()
    debian = ("deb-systemd-helper", "deb-systemd-invoke")
    for name in ("slipway", "systemctl", "systemd-sysusers", "python3", *debian):
        (programs / name).write_text(f'#!/bin/sh\necho "{name} $*" >>{asked}\n')
        (programs / name).chmod(0o755)
    (tmp_path / "node").mkdir()
    with own_folders(tmp_path / "node"):
        if is_node:
            Path("/etc/slipway").mkdir()
            Path("/etc/slipway/node.toml").touch()
        run(["sh", SCRIPT, reason], env={"PATH": f"{programs}:/usr/bin:/bin"})
    assert ("slipway boot sync" in asked.read_text().splitlines()) == is_node
