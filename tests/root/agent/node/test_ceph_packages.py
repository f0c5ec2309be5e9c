"""Ceph's packages are installed later by the real apt, from stand-ins in local repositories."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.progress import listening
from agent.core.template import render
from agent.lifecycle.upgrade import releases
from agent.lifecycle.upgrade.installed import read_versions
from agent.node import ceph_packages
from image.core.site_keys import SiteKeys
from image.packaging.metapackage import Metapackage, build_metapackage
from image.packaging.repository import build_release
from image.rootfs.ceph import build_ceph_deb
from tests.places import TOP
from tests.unit.agent.own_node import mount, own_folders

DEBIAN_SOURCES = Path("/etc/apt/sources.list.d/debian.sources")


@pytest.fixture(scope="module")
def keys(tmp_path_factory: pytest.TempPathFactory) -> SiteKeys:
    made = SiteKeys(tmp_path_factory.mktemp("keys"))
    made.make()
    return made


@pytest.fixture
def publish(tmp_path: Path, keys: SiteKeys, monkeypatch: pytest.MonkeyPatch) -> Iterator:
    """A node without packages or apt sources, and a function that publishes a version of Ceph."""
    key = Path("/etc/apt/site.asc")

    def make(version: str, sources: Path | None = None) -> Path:
        folder = tmp_path / version
        for name in (*ceph_packages.ALL_PACKAGES, releases.NODE):
            build_metapackage(Metapackage(name, version, "a stand-in"), ["base"], TOP, folder)
        if sources != DEBIAN_SOURCES:
            build_ceph_deb(TOP, folder)
        build_release(version, sorted(folder.glob("*.deb")), keys, folder)
        release = folder / releases.REPOSITORY / version
        if sources:
            values = {"release": version, "address": f"file:{release}", "key": key}
            sources.write_text(render("agent/upgrade/slipway.sources", **values))
        return release

    (tmp_path / "memory").mkdir()
    with own_folders(tmp_path / "memory"):
        for folder in ("/etc/apt", "/var/lib/dpkg", "/usr/share/doc", "/var/cache/apt", "/var/log"):
            mount("tmpfs", folder, "tmpfs")
        for folder in (DEBIAN_SOURCES.parent, Path("/var/log/apt")):
            folder.mkdir()
        base = build_metapackage(Metapackage("base", "1", "a stand-in"), ["base"], TOP, tmp_path)
        run(["dpkg", "--install", base])
        key.write_text(keys.packages.read_text())
        monkeypatch.setattr(releases, "SITE_KEY", key)
        yield make


def read_ceph_versions() -> set[str]:
    return set(read_versions("ceph-*").values())


def test_a_new_node_takes_debians_packages_and_upgrades_them_with_releases(publish) -> None:
    publish("18.1", DEBIAN_SOURCES)
    assert not ceph_packages.is_installed()
    ceph_packages.install()
    assert ceph_packages.is_installed() and read_ceph_versions() == {"18.1"}
    releases.download_release("18.2", f"file:{publish('18.2')}", zfs=False)
    releases.install_release(zfs=False)
    assert read_ceph_versions() == {"18.2"}


def test_the_release_of_the_last_upgrade_is_preferred(publish) -> None:
    publish("18.2", DEBIAN_SOURCES)
    publish("18.1", releases.SOURCES)
    releases.disable_release_apt_source()
    before = releases.SOURCES.read_text()
    ceph_packages.install()
    assert read_ceph_versions() == {"18.1"} and read_versions(ceph_packages.METAPACKAGE)
    assert releases.SOURCES.read_text() == before
    messages = []
    with listening(messages.append):
        ceph_packages.install()
    assert messages == []


def test_debians_archive_replaces_a_release_that_is_gone(publish) -> None:
    publish("18.2", DEBIAN_SOURCES)
    shutil.rmtree(publish("18.1", releases.SOURCES))
    ceph_packages.install()
    assert read_ceph_versions() == {"18.2"}


def test_without_a_source_the_error_names_the_cause(publish) -> None:
    shutil.rmtree(publish("18.2", DEBIAN_SOURCES))
    with pytest.raises(SlipwayError, match="could not be downloaded: .*18.2") as raised:
        ceph_packages.install()
    assert raised.value.code == ErrorCode.UNAVAILABLE and not ceph_packages.is_installed()
