"""A node of this release is upgraded, used and rolled back: its packages return, its data stays."""

from __future__ import annotations

import json
import os
import shutil
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from secrets import token_hex

import pytest

from agent.lifecycle.upgrade.releases import REPOSITORY
from agent.lifecycle.upgrade.rollback import REPLACED
from image.core.site_keys import SiteKeys
from image.packaging.deb import MAINTAINER, build_deb
from image.packaging.repository import build_release
from image.tryout.accelerator import add_slowed_clock_to_spec
from image.tryout.answers import make_answer
from image.tryout.install import LOGIN_TIMEOUT, install_node, make_node_spec, wait_until_ready
from image.tryout.layouts import LAYOUTS
from image.tryout.qemu_command import Accelerator
from image.tryout.ssh import SshKeyPair
from tests.lab.conftest import RunningNode, empty_folder
from tests.lab.upgrades import COMMAND_LIMIT, system, upgrade
from tests.lab.web_server import served
from tests.places import TOP
from tests.unlock_servers import Tpm

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

VERSION = "9.1"
CONTROL = f"""Package: slipway-node
Version: {VERSION}
Architecture: all
Maintainer: {MAINTAINER}
Provides: slipway-zfs
Description: a small second release
"""
ADDED = "usr/share/second-release"
IN_FSTAB = "echo '{} 0 0' >>/etc/fstab && mount /srv"
# How each layout gets a file system at /srv, and lists the copies of its root.
SRV = {
    "lvm-ext4": "lvcreate -y -L 64M -n srv $(vgs --noheadings -o vg_name) && "
    f"mkfs.ext4 -qL srv /dev/mapper/*-srv && {IN_FSTAB.format('LABEL=srv /srv ext4 defaults')}",
    "zfs-raid0": "zfs create -o mountpoint=/srv $(zpool list -Ho name)/srv",
    "btrfs-raid0": "truncate -s 64M /srv.img && mkfs.ext4 -q /srv.img && "
    + IN_FSTAB.format("/srv.img /srv ext4 loop"),
}
COPIES = {"lvm-ext4": "lvs", "zfs-raid0": "zfs list -t all", "btrfs-raid0": "btrfs sub list /"}
# The TPM unlocks this node for the trial boot, for the snapshot, and after the rollback.
ENCRYPTED = "zfs-raid0"
FILES = ("/data/before.raw", "/data/after.raw", "/srv/before", "/srv/after")


@pytest.fixture(scope="module")
def second(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A repository with a release that adds one file."""
    folder, keys = tmp_path_factory.mktemp("second"), SiteKeys(Path(os.environ["SLIPWAY_KEYS"]))
    tree, deb = folder / "tree", folder / f"slipway-node_{VERSION}_all.deb"
    for name, text in {"DEBIAN/control": CONTROL, ADDED: "new"}.items():
        (tree / name).parent.mkdir(parents=True)
        (tree / name).write_text(text)
    build_deb(tree, TOP, deb)
    build_release(VERSION, [deb], keys, folder, "trixie")
    return folder / REPOSITORY


@pytest.fixture(scope="module", params=SRV)
def layout(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def node(
    layout: str, built_iso: Path, accelerator: Accelerator, key: SshKeyPair, tpm: Tpm
) -> Iterator[RunningNode]:
    logs, disks = empty_folder(f"rollback-{layout}"), LAYOUTS[layout]
    spec = add_slowed_clock_to_spec(make_node_spec(logs.name, "uefi", disks), accelerator)
    spec, answer = replace(spec, extra=tpm.qemu_arguments), make_answer(disks, key.public)
    if layout == ENCRYPTED:
        answer["disk-setup"]["encryption"] = {"unlock": "tpm2", "recovery-key": token_hex()}
    with tpm.serve_qemu():
        made, _ = install_node(spec, answer, built_iso, key, accelerator, logs)
    with tpm.serve_qemu(), made.boot(logs / "boot") as machine:
        wait_until_ready(machine)
        made.ssh.wait_until_up(LOGIN_TIMEOUT)
        yield RunningNode(made, machine, logs)
    shutil.rmtree(made.home)


def test_data_survives_a_rollback(node: RunningNode, layout: str, second: Path) -> None:
    def shell(line: str) -> str:
        return node.ssh.run(["sh", "-ec", line], limit=COMMAND_LIMIT).stdout.strip()

    shell(f"{SRV[layout]} && mkdir /data && slipway storage create directory data --path /data")
    shell("echo old | tee /data/before.raw /srv/before")
    before = system(node)
    # apt takes no release from its future, and the machine's clock is behind.
    node.ssh.run(["date", "--set", f"@{time.time()}"])
    with served(second) as address:
        assert upgrade(node, "start", "--from", address) == ("done", "")
    assert shell(f"cat /{ADDED}") == "new"
    shell(f"echo written | tee {' '.join(FILES)}; truncate -s 1T /data/sparse.raw")
    if layout == "zfs-raid0":
        assert "old-system\t256M" in shell("zfs list -Ho name,reservation")
        shell("zfs snapshot -r $(zpool list -Ho name)@nightly")
    end = upgrade(node, "rollback", node.ssh.output("hostname", "--short"))
    assert end == ("failed", "the old system is back: the administrator requested the rollback")
    assert system(node) == before
    assert shell(f"mountpoint -q /srv; cat {' '.join(FILES)}").split() == ["written"] * len(FILES)
    assert shell("stat -c %s /data/sparse.raw") == str(1 << 40)
    assert shell(f"test ! -e /{ADDED}; cat {REPLACED}/*/{ADDED}") == "new"
    assert "old-system" not in shell(COPIES[layout])
    shell("systemctl is-system-running --wait; slipway status --wait; slipway boot status")
    if layout == ENCRYPTED:
        assert json.loads(shell("slipway encryption status --json"))["unlocked_by"] == "token"
