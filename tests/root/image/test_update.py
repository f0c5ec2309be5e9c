"""A newer package is installed on a node."""

from __future__ import annotations

import shutil
import time
from pathlib import Path

import pytest

from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.lifecycle.upgrade import releases
from agent.lifecycle.upgrade.installed import read_versions
from image.core.site_keys import SiteKeys
from image.packaging.metapackage import (
    OLDEST_UPGRADABLE,
    Metapackage,
    build_metapackage,
    build_node_metapackages,
)
from image.packaging.repository import build_release
from image.rootfs.node import order_for_dpkg
from tests.places import TOP
from tests.unit.agent.own_node import mount, own_folders, stand_in

SCRIPTS = TOP / "config-templates/package/DEBIAN"
UNITS = Path("/etc/systemd/system")
CONTENT = Path("/var/lib/example/version")
NEW = "0.5.0+9"
CONTROL = """Package: slipway
Version: {}
Architecture: all
Maintainer: Nobody <nobody@example.org>
Description: one file, and the real preinst
"""
pytestmark = pytest.mark.usefixtures("quick_packages")


@pytest.fixture(autouse=True)
def node(tmp_path_factory):
    with own_folders(tmp_path_factory.mktemp("node")):
        Path("/etc/slipway").mkdir()
        Path("/etc/slipway/node.toml").touch()
        yield


def run_postinst(reason, folder):
    """Run the script with stand-ins for its programs, and return their command lines."""
    asked = folder / "asked"
    asked.touch()
    debian = ("deb-systemd-helper", "deb-systemd-invoke")
    for name in ("slipway", "systemctl", "systemd-sysusers", "python3", *debian):
        stand_in(name, f'echo "{name} $*" >>{asked}')
    run(["sh", SCRIPTS / "postinst", reason])
    return asked.read_text().splitlines()


@pytest.mark.parametrize("is_node", [True, False], ids=["node", "image"])
@pytest.mark.parametrize("reason", ["configure", "triggered"])
def test_it_brings_the_boot_loader_up_to_date(reason, is_node, tmp_path):
    """A node has ESPs; the tree that an image is made from has none."""
    if not is_node:
        shutil.rmtree("/etc/slipway")
    assert ("slipway boot sync" in run_postinst(reason, tmp_path)) == is_node


def test_links_to_deleted_units_are_deleted(tmp_path):
    gone = ("paths.target.wants/slipway-guests.path", "timers.target.wants/slipway-ceph.timer")
    kept = ("timers.target.wants/slipway-guests.timer", "timers.target.wants/other.timer")
    # The administrator's own unit has the name of a deleted one.
    (UNITS / "slipway-guests.timer").touch()
    for link in (UNITS / name for name in (*gone, *kept)):
        link.parent.mkdir(exist_ok=True)
        link.symlink_to(UNITS / link.name)
    run_postinst("configure", tmp_path)
    assert [name for name in (*gone, *kept) if (UNITS / name).is_symlink()] == list(kept)


def install(version, folder):
    """Install a package `slipway` with dpkg. Only the new version has the real preinst."""
    tree = folder / version
    files = {"DEBIAN/control": CONTROL.format(version), "DEBIAN/postrm": "#!/bin/sh\n"}
    files[str(CONTENT.relative_to("/"))] = version
    if version == NEW:
        files["DEBIAN/preinst"] = (SCRIPTS / "preinst").read_text()
    for name, text in files.items():
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        (tree / name).write_text(text)
        (tree / name).chmod(0o755)
    run(["dpkg-deb", "--build", tree, folder / "slipway.deb"])
    run(["dpkg", "--install", folder / "slipway.deb"])


@pytest.mark.parametrize("old", ["0.1.0", "0.3.0+7"])
def test_dpkg_refuses_to_skip_a_release(old, tmp_path):
    install(old, tmp_path)
    with pytest.raises(CommandFailed, match=f"Upgrade to {OLDEST_UPGRADABLE} first"):
        install(NEW, tmp_path)
    assert read_versions("slipway") == {"slipway": old} and CONTENT.read_text() == old
    # A removal keeps the configuration, which that release has to convert.
    run(["dpkg", "--remove", "slipway"])
    with pytest.raises(CommandFailed, match=f"Upgrade to {OLDEST_UPGRADABLE} first"):
        install(NEW, tmp_path)


def test_dpkg_installs_downgrades_upgrades_and_reinstalls(tmp_path):
    for version in (NEW, OLDEST_UPGRADABLE, NEW, NEW):
        install(version, tmp_path)
        assert CONTENT.read_text() == version
    run(["dpkg", "--remove", "slipway"])
    install(NEW, tmp_path)
    assert read_versions("slipway") == {"slipway": NEW}


def test_the_check_of_an_upgrade_names_the_skipped_release(tmp_path, monkeypatch):
    """Every release's check has apt simulate the upgrade with these arguments."""
    mount("tmpfs", "/var/cache/apt", "tmpfs")
    Path("/etc/slipway/node.toml").unlink()
    keys = SiteKeys(tmp_path / "keys")
    keys.folder.mkdir()
    keys.make()
    monkeypatch.setattr(releases, "SITE_KEY", Path(shutil.copy(keys.packages, "/etc/apt")))
    build_node_metapackages(NEW, ["libc6"], TOP, tmp_path / "new")
    debs = sorted((tmp_path / "new").glob("*.deb"))
    build_release("new", debs, keys, tmp_path, epoch=int(time.time()))

    def simulate_from(version):
        old = build_metapackage(Metapackage(releases.NODE, version, "old"), (), TOP, tmp_path)
        run(["dpkg", "--install", old])
        return releases.simulate("new", f"file:{tmp_path}/repository/new", zfs=False)

    with pytest.raises(CommandFailed, match="slipway-upgrade-to-0.4.0-first"):
        simulate_from("0.3.0+7")
    result = simulate_from("0.4.0+7")
    assert releases.NODE in result.changed and not result.removed
    # The builder installs the packages with dpkg alone.
    for batch in order_for_dpkg([str(deb) for deb in debs]):
        run(["dpkg", "--install", *batch])
    assert read_versions(releases.NODE) == {releases.NODE: NEW}
