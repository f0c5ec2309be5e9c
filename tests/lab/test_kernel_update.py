"""Another kernel, installed by apt on a node, lands on every ESP and starts, ZFS included."""

from __future__ import annotations

import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from image.rootfs.zfs import format_modules_package_name
from image.tryout.install import LOGIN_TIMEOUT, InstalledNode, wait_until_ready
from tests.lab.cells import install_cell
from tests.lab.conftest import empty_folder
from tests.lab.installer import Installer
from tests.lab.kernel_update import Update, install_update, obtain_update
from tests.lab.nodes import power_off

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


@pytest.fixture(scope="module")
def update(built_iso: Path) -> Update:
    return obtain_update(built_iso, zfs=True)


@pytest.mark.parametrize("layout", ["lvm-ext4", "zfs-raid1"])
def test_a_new_kernel_starts(layout: str, update: Update, installer: Installer) -> None:
    logs = empty_folder(f"kernel-update-{layout}")
    cell = install_cell(layout, "uefi", installer, logs)
    update_and_restart(cell.node, update, logs, zfs=layout.startswith("zfs"))
    shutil.rmtree(cell.node.home)


def update_and_restart(node: InstalledNode, update: Update, logs: Path, *, zfs: bool) -> None:
    """Update the kernel, and restart from the first disk alone."""
    packages = [update.image]
    with node.boot(logs / "update") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        assert node.ssh.output("uname", "-r") != update.kernel
        if zfs:
            packages.append(format_modules_package_name(update.kernel))
        install_update(node.ssh, update, packages)
        status = node.ssh.run(["slipway", "boot", "status"], check=False)
        assert status.status == 0, status.stdout
        assert status.stdout.count("up to date") == len(node.spec.disks)
        assert update.kernel in status.stdout
        power_off(node, machine)
    alone = replace(node, spec=replace(node.spec, disks=node.spec.disks[:1]))
    with alone.boot(logs / "updated") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        assert node.ssh.output("uname", "-r") == update.kernel
        if zfs:
            assert node.ssh.output("findmnt", "-no", "FSTYPE", "/") == "zfs"
            module = node.ssh.output("modinfo", "-F", "vermagic", "zfs")
            assert module.startswith(update.kernel)
