"""Debian's own check of packages finds no error in those of a build."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.core.command import run
from image.admin.admin_deb import make_administrator_package
from image.admin.wheel import make_wheel, wheel_file
from image.core.site_keys import SiteKeys
from image.packaging.agent_deb import make_packages
from tests.places import TOP

# Warnings are not shown.
OPTIONS = ("--allow-root", "--fail-on", "error", "--display-level", "error")


@pytest.mark.lab
def test_packages(tmp_path: Path) -> None:
    keys = SiteKeys(tmp_path / "keys")
    keys.folder.mkdir()
    keys.make()
    make_packages(TOP, TOP / "image/stacks/kvm-ha.toml", keys, tmp_path)
    make_wheel(TOP, tmp_path)
    make_administrator_package(TOP, wheel_file(tmp_path), tmp_path)
    packages = sorted(tmp_path.glob("*.deb"))
    assert len(packages) == 3
    said = run(["lintian", *OPTIONS, *packages], check=False)
    assert said.status == 0, said.stdout + said.stderr
