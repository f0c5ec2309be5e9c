"""Mirrored extra pools: working disks are replaced, with `--wipe` too, and disks are lost."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from agent.core.wait import wait_until
from image.tryout.answers import make_answer
from image.tryout.install import LOGIN_TIMEOUT, wait_until_ready
from image.tryout.layouts import DiskLayout
from image.tryout.spec import DiskSpec
from image.tryout.ssh import SshLogin
from tests.lab.cells import COPY_LIMIT, assert_healthy
from tests.lab.installer import Installer
from tests.lab.nodes import power_off

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

MIRRORED = DiskLayout(
    ("vda",),
    {
        "filesystem": "ext4",
        "data": [
            {
                "name": "tank",
                "layout": "zfs",
                "disk-list": ["vdb", "vdc"],
                "zfs": {"raid": "raid1"},
            },
            {
                "name": "bulk",
                "layout": "btrfs",
                "disk-list": ["vdd", "vde"],
                "btrfs": {"raid": "raid1"},
            },
        ],
    },
    ("vdb", "vdc", "vdd", "vde"),
)
FOR_GUESTS = DiskLayout(
    ("vda",),
    {
        "filesystem": "ext4",
        "data": [
            {
                "name": "fast",
                "layout": "lvm-thin",
                "disk-list": ["vdb", "vdc"],
                "lvm": {"raid": "raid1", "hdsize": 8},
            },
            MIRRORED.pools[1],
        ],
    },
    MIRRORED.data,
)
# The disk that goes and the pool it is of, and the new one.
FRESH = (DiskSpec("new1", serial="LAB-new1"), DiskSpec("new2", serial="LAB-new2"))
PLACES = {"vdb": "new1", "vdd": "new2"}
PARTNERS = ("vdc", "vde")
FILES = ("/tank-files/file", "/var/lib/slipway/pools/bulk/file")
VM = """<domain type='qemu'><name>{pool}</name><memory unit='MiB'>32</memory>
<os><type arch='x86_64'>hvm</type></os><devices><disk type='file'><target dev='vda'/>
<source file='/var/lib/slipway/pools/{pool}/disk.raw'/></disk></devices></domain>"""


def by_id(name: str) -> str:
    return f"/dev/disk/by-id/virtio-LAB-{name}"


def test_working_disks_of_extra_pools_are_replaced(installer: Installer, folder: Path) -> None:
    """Afterwards the node starts without their partners, and the pools' files are whole."""
    wanted = make_answer(MIRRORED, installer.key.public)
    node = installer.install("mirrored-pools", "uefi", MIRRORED, wanted, folder)
    node = replace(node, spec=replace(node.spec, disks=(*node.spec.disks, *FRESH)))
    with node.boot(folder / "replace") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        sums = make_files(node.ssh)
        refuse_data(node.ssh)
        for old, new in PLACES.items():
            command = ["slipway", "disk", "replace", by_id(old), by_id(new)]
            wipe = ["--wipe"] if new == "new1" else []
            node.ssh.run([*command, *wipe], limit=COPY_LIMIT)
        assert_healthy(node)
        power_off(node, machine)
    gone = (*PLACES, *PARTNERS)
    left = tuple(disk for disk in node.spec.disks if disk.name not in gone)
    with replace(node, spec=replace(node.spec, disks=left)).boot(folder / "left") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        status = node.ssh.output("slipway", "status")
        assert "zfs tank is degraded (1 of 2 disks)" in status
        assert "btrfs /var/lib/slipway/pools/bulk is degraded (1 of 2 disks)" in status
        assert node.ssh.output("sha256sum", *FILES) == sums


def test_vms_start_on_extra_pools_that_have_lost_a_disk(installer: Installer, folder: Path) -> None:
    wanted = make_answer(FOR_GUESTS, installer.key.public)
    node = installer.install("guest-pools", "bios", FOR_GUESTS, wanted, folder)
    pools = [pool["name"] for pool in FOR_GUESTS.pools]
    with node.boot(folder / "all") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        for pool in pools:
            node.ssh.run(["virsh", "vol-create-as", pool, "disk.raw", "8M", "--format", "raw"])
            node.ssh.run(["virsh", "define", "/dev/stdin"], input=VM.format(pool=pool))
            node.ssh.run(["virsh", "autostart", pool])
        node.ssh.run(["mdadm", "--wait", "/dev/md/fast"], check=False, limit=COPY_LIMIT)
        power_off(node, machine)
    left = tuple(disk for disk in node.spec.disks if disk.name not in PLACES)
    with replace(node, spec=replace(node.spec, disks=left)).boot(folder / "left") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        assert node.ssh.output("slipway", "status").count("is degraded (1 of 2 disks)") == 2
        wait_until(lambda: list_running_vms(node.ssh) == set(pools), 300, "the VMs", 5)
        # At the last shutdown, volumes were deactivated only after the guests had stopped.
        log = node.ssh.output("journalctl", "--boot=-1", "--output=cat", "_PID=1")
        assert log.index("Stopped slipway-shutdown") < log.index("Stopping blk-availability")


def list_running_vms(ssh: SshLogin) -> set[str]:
    return set(ssh.output("virsh", "list", "--name").split())


def make_files(ssh: SshLogin) -> str:
    """Put a file in each pool, and make the first new disk one of an old pool: the digests.

    The old pool's partition begins and ends where the new one will, labels and all.
    """
    ssh.run(["zfs", "create", "-o", "mountpoint=/tank-files", "tank/files"])
    for path in FILES:
        ssh.run(["dd", "if=/dev/urandom", f"of={path}", "bs=1M", "count=64", "conv=fsync"])
    table = ssh.output("sfdisk", "--dump", by_id("vdb"))
    ssh.run(["sfdisk", "--quiet", by_id("new1")], input=table)
    ssh.run(["udevadm", "wait", "--settle", f"{by_id('new1')}-part1"])
    ssh.run(["zpool", "create", "old", f"{by_id('new1')}-part1"])
    ssh.run(["zpool", "export", "old"])
    return ssh.output("sha256sum", *FILES)


def refuse_data(ssh: SshLogin) -> None:
    """Without --wipe the disk that carries data is refused, and keeps it."""
    refused = ssh.run(["slipway", "disk", "replace", by_id("vdb"), by_id("new1")], check=False)
    assert refused.status != 0
    assert "contains data: " in refused.stderr and "zfs_member" in refused.stderr
    assert "--wipe" in refused.stderr
    assert "pool: old" in ssh.output("zpool", "import")
