"""The command `slipway` of an administrator's computer, as a Debian package."""

from __future__ import annotations

import gzip
import json
from pathlib import Path

import pytest

from agent import __version__
from agent.core.process import run
from image.admin.admin_deb import admin_deb_path, build_admin_deb
from image.admin.wheel import build_wheel, wheel_path
from image.core.changelog import read_newest_release
from tests.places import TOP

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module")
def root(tmp_path_factory: pytest.TempPathFactory, quick_packages: None) -> Path:
    """A system root with the package alone, and its scripts in DEBIAN."""
    folder = tmp_path_factory.mktemp("administrator")
    build_wheel(TOP, folder)
    build_admin_deb(TOP, wheel_path(folder), folder)
    run(["dpkg-deb", "--raw-extract", admin_deb_path(folder), folder / "root"])
    return folder / "root"


def test_its_command_works(root: Path, tmp_path: Path) -> None:
    env = {"PYTHONPATH": str(root / "usr/lib/python3/dist-packages")}
    shown = run([root / "usr/bin/slipway", "schema"], cwd=tmp_path, env=env)
    assert json.loads(shown.stdout)["properties"]


def test_pip_leaves_it_to_dpkg(root: Path) -> None:
    (about,) = root.glob("usr/lib/python3/dist-packages/*.dist-info")
    assert (about / "METADATA").exists() and not (about / "RECORD").exists()


def test_debian_reads_its_changes(root: Path, tmp_path: Path) -> None:
    changelog = root / "usr/share/doc/slipway-admin/changelog.gz"
    (tmp_path / "changelog").write_bytes(gzip.decompress(changelog.read_bytes()))
    fields = run(["dpkg-parsechangelog", "--file", tmp_path / "changelog"])
    assert f"Source: slipway-admin\nVersion: {__version__}\n" in fields.stdout
    first_line = read_newest_release(TOP / "CHANGELOG.md").changes.partition("\n")[0]
    assert first_line in fields.stdout
    assert not fields.stderr


def test_it_has_the_manual_and_the_examples(root: Path, tmp_path: Path) -> None:
    for name in ("README.md", "docs", "examples"):
        run(["diff", "--recursive", TOP / name, root / "usr/share/doc/slipway-admin" / name])
    page = gzip.decompress((root / "usr/share/man/man8/slipway.8.gz").read_bytes()).decode()
    assert "slipway init answer node1.toml" in page
    env = {"PYTHONPATH": str(root / "usr/lib/python3/dist-packages")}
    run([root / "usr/bin/slipway", "init"], cwd=tmp_path, env=env)
    run([root / "usr/bin/slipway", "validate", "answer.toml"], cwd=tmp_path, env=env)
