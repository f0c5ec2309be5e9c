"""Debian's own check of packages finds no error in those of a build."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.core.process import run
from image.admin.admin_deb import build_admin_deb
from image.admin.wheel import build_wheel, wheel_path
from image.core.site_keys import SiteKeys
from image.packaging.agent_deb import build_node_debs
from image.pipeline.manual_site import build_manual_site
from tests.places import TOP

# Warnings are not shown.
OPTIONS = ("--allow-root", "--fail-on", "error", "--display-level", "error")


@pytest.mark.lab
def test_packages(tmp_path: Path) -> None:
    keys = SiteKeys(tmp_path / "keys")
    keys.folder.mkdir()
    keys.make()
    build_manual_site(TOP, tmp_path / "manual")
    assert "the Sphinx team" in (tmp_path / "manual/_static/copyright").read_text()
    build_node_debs(
        TOP, TOP / "image/stacks/kvm-ha.toml", keys, tmp_path, manual=tmp_path / "manual"
    )
    build_wheel(TOP, tmp_path)
    build_admin_deb(TOP, wheel_path(tmp_path), tmp_path)
    packages = sorted(tmp_path.glob("*.deb"))
    assert len(packages) == 3
    said = run(["lintian", *OPTIONS, *packages], check=False)
    assert said.status == 0, said.stdout + said.stderr
