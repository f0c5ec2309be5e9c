"""A node of the previous release comes back from one that is broken, goes to this one, and back as
a person wishes, on each kind of root. The tests are steps.
"""

from __future__ import annotations

import json
import os
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent import __version__
from agent.lifecycle.upgrade.releases import REPOSITORY
from image.core.site_keys import SiteKeys
from image.packaging.deb import MAINTAINER, build_deb
from image.packaging.repository import build_release
from image.tryout.accelerator import add_slowed_clock_to_spec
from image.tryout.answers import make_answer
from image.tryout.install import LOGIN_TIMEOUT, install_node, make_node_spec, wait_until_ready
from image.tryout.iso import OUT
from image.tryout.layouts import LAYOUTS
from image.tryout.qemu_command import Accelerator
from image.tryout.ssh import SshKeyPair
from tests.cluster.released import PREVIOUS, released_iso
from tests.lab import writers
from tests.lab.conftest import RunningNode, empty_folder
from tests.lab.upgrades import COMMAND_LIMIT, kernel, system, upgrade
from tests.lab.web_server import served
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

BROKEN = "9.2"
BEFORE = "/root/system-before"
# A kernel without its first process panics.
BREAK = """#!/bin/sh
echo taken along > /root/written-meanwhile
ln -sf /bin/false /usr/lib/systemd/systemd
"""
CONTROL = f"""Package: slipway-node
Version: {BROKEN}
Architecture: all
Maintainer: {MAINTAINER}
Provides: slipway-zfs
Description: a system that does not start
"""


@pytest.fixture(scope="module")
def broken(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A repository with a release that does not start."""
    folder, keys = tmp_path_factory.mktemp("broken"), SiteKeys(Path(os.environ["SLIPWAY_KEYS"]))
    tree, deb = folder / "tree", folder / f"slipway-node_{BROKEN}_all.deb"
    (tree / "DEBIAN").mkdir(parents=True)
    (tree / "DEBIAN/control").write_text(CONTROL)
    (tree / "DEBIAN/postinst").write_text(BREAK)
    (tree / "DEBIAN/postinst").chmod(0o755)
    build_deb(tree, TOP, deb)
    build_release(BROKEN, [deb], keys, folder, "trixie")
    return folder / REPOSITORY


@pytest.fixture(scope="module", params=["lvm-ext4", "btrfs-raid0", "zfs-raid0"])
def node(
    request: pytest.FixtureRequest, accelerator: Accelerator, key: SshKeyPair
) -> Iterator[RunningNode]:
    """Installed from the ISO of the previous release."""
    logs, layout = empty_folder(f"upgrade-{request.param}"), LAYOUTS[request.param]
    iso = released_iso()
    spec = add_slowed_clock_to_spec(make_node_spec(logs.name, "uefi", layout), accelerator)
    made, _ = install_node(spec, make_answer(layout, key.public), iso, key, accelerator, logs)
    with made.boot(logs / "boot") as machine:
        wait_until_ready(machine)
        made.ssh.wait_until_up(LOGIN_TIMEOUT)
        yield RunningNode(made, machine, logs)
    shutil.rmtree(made.home)


def test_the_previous_release_runs_a_guest(node: RunningNode) -> None:
    assert node.ssh.output("slipway", "--version") == f"slipway {PREVIOUS}"
    node.ssh.run(["tee", BEFORE], input=system(node))
    writers.create_container(node.ssh, "mail")
    node.ssh.run(["slipway", "container", "start", "mail"])
    assert writers.starts([node.ssh], "mail") == [1]


def test_it_comes_back_from_a_system_that_does_not_start(node: RunningNode, broken: Path) -> None:
    # apt takes no release from its future, and the machine's clock is behind.
    node.ssh.run(["date", "--set", f"@{time.time()}"])
    with served(broken) as address:
        step, why = upgrade(node, "start", "--from", address)
    assert step == "failed" and "the old system is back" in why, why
    assert any("Kernel panic" in line.text for line in node.machine.serial.lines)
    assert node.ssh.output("cat", "/root/written-meanwhile") == "taken along"
    assert system(node) == node.ssh.output("cat", BEFORE)
    is_whole(node)


def test_it_is_upgraded(node: RunningNode) -> None:
    before = kernel(node)
    with served(OUT / REPOSITORY) as address:
        assert upgrade(node, "start", "--from", address) == ("done", "")
    assert f"\nslipway-node\t{__version__}+" in system(node)
    built = json.loads((OUT / "manifest.json").read_text())["packages"]
    assert f"linux-image-{kernel(node)}" in built
    is_whole(node)
    if kernel(node) == before:
        pytest.skip("Debian has had no new kernel since its last point release")


def test_a_person_takes_it_back(node: RunningNode) -> None:
    end = upgrade(node, "rollback", node.ssh.output("hostname", "--short"))
    assert end == ("failed", "the old system is back: the administrator requested the rollback")
    assert system(node) == node.ssh.output("cat", BEFORE)
    is_whole(node)


def is_whole(node: RunningNode) -> None:
    """It is ready and needs no copy to start. Its guest writes on, and has lost nothing."""
    writers.starts([node.ssh], "mail")
    node.ssh.run(["systemctl", "is-system-running", "--wait"], limit=COMMAND_LIMIT)
    node.ssh.run(["slipway", "status", "--wait"], limit=COMMAND_LIMIT)
    node.ssh.run(["slipway", "boot", "status"])
    assert "old-" not in node.ssh.output("findmnt", "--output", "SOURCE", "/")
