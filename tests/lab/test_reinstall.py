"""Installing over what earlier installations left: nothing of it wakes up in the new node."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from image.tryout.answers import make_answer
from image.tryout.install import (
    LOGIN_TIMEOUT,
    InstalledNode,
    install_node,
    make_node_spec,
    wait_until_ready,
)
from image.tryout.layouts import LAYOUTS, DiskLayout
from image.tryout.qemu_command import Accelerator
from image.tryout.spec import VmSpec
from image.tryout.ssh import SshKeyPair
from tests.lab.nodes import INSTALL_KEY

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

MIRROR = ("vda", "vdb")
THIRD = ("vdc",)
DISKS = make_node_spec("reinstalled", "uefi", DiskLayout((*MIRROR, *THIRD), {}))


def test_nothing_of_old_installations_is_left(
    built_iso: Path, accelerator: Accelerator, key: SshKeyPair, folder: Path
) -> None:
    """ZFS on two disks, ZFS with the same name on a third; LVM over the third, LVM with the same
    name on md over the first two.
    """

    def place(name: str, layout: str, disks: tuple[str, ...], spec: VmSpec) -> InstalledNode:
        consent = {"wipe": "selected", "rename-old-storage": True}
        wanted = make_answer(replace(LAYOUTS[layout], disks=disks), key.public) | consent
        logs = folder / name
        logs.mkdir()
        (folder / "disks").mkdir(exist_ok=True)
        (logs / "disks").symlink_to(folder / "disks")
        menu_key = "" if name == "first" else INSTALL_KEY
        node, _ = install_node(spec, wanted, built_iso, key, accelerator, logs, menu_key=menu_key)
        return node

    two = replace(DISKS, disks=DISKS.disks[:2])
    place("first", "zfs-raid1", MIRROR, two)
    node = place("second", "zfs-raid0", THIRD, DISKS)
    with node.boot(folder / "zfs") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        pool = node.ssh.output("zpool", "status", "-LP", "rpool")
        assert "/dev/vdc" in pool and "/dev/vda" not in pool
        # The old pool is whole, and has another name.
        assert "pool: rpool-old-" in node.ssh.output("zpool", "import")

    place("third", "lvm-ext4", THIRD, DISKS)
    node = place("fourth", "md-raid1", MIRROR, DISKS)
    with node.boot(folder / "md") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        listed = node.ssh.output("lsblk", "-lnpo", "NAME").splitlines()
        devices = [name for name in listed if name.startswith("/dev/vd")]
        # It looks at both ends of each device, past what lies on top of it.
        assert "zfs" not in node.ssh.output("wipefs", "--no-act", *devices)
        pairs = node.ssh.output("pvs", "--noheadings", "-o", "pv_name,vg_name").splitlines()
        groups = dict(pair.split() for pair in pairs)
        assert groups.pop("/dev/vdc3").startswith("slipway-old-")
        assert list(groups.values()) == ["slipway"]
        assert node.ssh.output("findmnt", "-no", "SOURCE", "/") == "/dev/mapper/slipway-root"
