"""A node goes to another release, and comes back from one that is broken, on each kind of root."""

from __future__ import annotations

import json
import os
import shutil
from pathlib import Path

import pytest

from agent.core.errors import CommandTimeout
from agent.upgrade.releases import REPOSITORY
from image.deb import MAINTAINER, make_deb
from image.metapackage import Metapackage, make_metapackage
from image.release import make_release, publish_release
from image.site_keys import SiteKeys
from tests.lab.cells import install_cell
from tests.lab.conftest import empty_folder
from tests.lab.install import (
    LOGIN_LIMIT,
    InstalledNode,
    power_off,
    wait_until_ready,
)
from tests.lab.installer import Installer
from tests.lab.test_kernel_update import served
from tests.lab.wait import until
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

# apt, copies of the system, and restarts, on an emulated processor.
UPGRADE_LIMIT = 2400.0
GOOD, BROKEN = "9.1", "9.2"
# A kernel without its first process panics.
BREAK = """#!/bin/sh
echo taken along > /root/written-meanwhile
ln -sf /bin/false /usr/lib/systemd/systemd
"""
CONTROL = f"""Package: slipway-node
Version: {BROKEN}
Architecture: all
Maintainer: {MAINTAINER}
Description: a system that does not start
"""


@pytest.fixture(scope="module")
def repository(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A release that works, and a newer one that does not."""
    folder, keys = tmp_path_factory.mktemp("releases"), SiteKeys(Path(os.environ["SLIPWAY_KEYS"]))
    good = make_metapackage(
        Metapackage("slipway-node", GOOD, "all that a node has"), ("slipway",), TOP, folder / GOOD
    )
    tree = folder / "tree"
    (tree / "DEBIAN").mkdir(parents=True)
    (tree / "DEBIAN/control").write_text(CONTROL)
    (tree / "DEBIAN/postinst").write_text(BREAK)
    (tree / "DEBIAN/postinst").chmod(0o755)
    bad = folder / BROKEN / f"slipway-node_{BROKEN}_all.deb"
    bad.parent.mkdir()
    make_deb(tree, TOP, bad)
    for name, deb in {GOOD: good, BROKEN: bad}.items():
        make_release(name, [deb], keys, deb.parent)
        publish_release(deb.parent, folder / REPOSITORY)
    return folder / REPOSITORY


@pytest.mark.parametrize("layout", ["lvm-ext4", "btrfs-raid0", "zfs-raid0"])
def test_there_and_back(layout: str, repository: Path, installer: Installer) -> None:
    logs = empty_folder(f"upgrade-{layout}")
    cell = install_cell(layout, "uefi", installer, logs)
    with cell.node.boot(logs / "upgrade") as machine, served(repository) as address:
        wait_until_ready(machine)
        node = cell.node
        node.ssh.wait_until_up(LOGIN_LIMIT)
        start(node, "start", GOOD, "--from", address)
        assert finish(node) == ("done", "")
        assert version(node) == GOOD
        start(node, "start", BROKEN)
        step, why = finish(node)
        assert step == "failed" and "the old system is back" in why
        assert version(node) == GOOD
        assert node.ssh.output("cat", "/root/written-meanwhile") == "taken along"
        assert node.ssh.run(["slipway", "boot", "status"], check=False).status == 0
        power_off(node, machine)
    with cell.node.boot(logs / "after") as machine:
        wait_until_ready(machine)
        cell.node.ssh.wait_until_up(LOGIN_LIMIT)
        assert version(cell.node) == GOOD
    shutil.rmtree(cell.node.home)


def start(node: InstalledNode, *words: str) -> None:
    node.ssh.run(["slipway", "upgrade", *words], limit=600)


def version(node: InstalledNode) -> str:
    return node.ssh.output("dpkg-query", "--show", "--showformat=${Version}", "slipway-node")


def finish(node: InstalledNode) -> tuple[str, str]:
    """Wait until the upgrade has ended: the node's step, and why."""

    def over() -> tuple[str, str] | None:
        # The node may restart while it answers.
        try:
            done = node.ssh.run(["slipway", "upgrade", "status", "--json"], check=False)
        except CommandTimeout:
            return None
        if done.status != 0:
            return None
        (one,) = json.loads(done.stdout)["nodes"].values()
        return (one["step"], one["why"]) if one["step"] in ("done", "failed") else None

    return until(over, UPGRADE_LIMIT, "the upgrade to end", where=node.spec.name, interval=5)
