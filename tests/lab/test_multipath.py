"""A diskless server installs to a LUN with two paths, and survives the loss of either."""

from dataclasses import replace

import pytest

from image.tryout.answers import make_answer
from image.tryout.install import LOGIN_TIMEOUT, install_node, make_node_spec, wait_until_ready
from image.tryout.layouts import DiskLayout
from image.tryout.spec import GIB
from image.tryout.wait import wait_until

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
WWN, WWID = "0x5000c50012345678", "35000c50012345678"
LAYOUT = DiskLayout((WWN,), {"filesystem": "ext4", "multipath": True})
PATH = {
    "driver": "scsi-hd",
    "drive": "lun",
    "share_rw": True,
    "serial": "LUN1",
    "wwn": int(WWN, 16),
}


def make_spec(file):
    with file.open("wb") as lun:
        lun.truncate(40 * GIB)
    extra = ["-blockdev", f"file,node-name=lun,filename={file},cache.no-flush=on,discard=unmap"]
    options = ",".join(
        f"{key.replace('_', '-')}={x}".replace("True", "on") for key, x in PATH.items()
    )
    for n in (1, 2):
        extra += ["-device", f"virtio-scsi-pci,id=hba{n}"]
        extra += ["-device", f"{options},id=path{n},bus=hba{n}.0"]
    return replace(make_node_spec("multipath", "uefi", LAYOUT), disks=(), extra=tuple(extra))


def test_a_node_boots_from_a_lun_and_uses_both_paths(built_iso, accelerator, key, folder):
    spec = make_spec(folder / "lun.img")
    node, _ = install_node(
        spec, make_answer(LAYOUT, key.public), built_iso, key, accelerator, folder
    )
    output = node.ssh.output

    def wait_for_paths(count):
        def look():
            lines = output("multipathd", "show", "paths", "raw", "format", "%w %t").splitlines()
            return lines == [f"{WWID} active"] * count or None

        wait_until(look, 300, f"{count} paths", where=spec.name, interval=2)

    with node.boot(folder / "boot") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        assert output("pvs", "--noheadings", "-o", "pv_name").split() == [
            f"/dev/mapper/{WWID}-part3"
        ]
        for n in (1, 2):
            wait_for_paths(2)
            machine.qmp.execute("device_del", id=f"path{n}")
            wait_for_paths(1)
            output("dd", "if=/dev/zero", "of=/root/written", "bs=1M", "count=4", "oflag=direct")
            machine.qmp.execute("device_add", id=f"path{n}", bus=f"hba{n}.0", **PATH)
        wait_for_paths(2)
        # The node's own initrd replaces that of the installation medium, and reaches the ESP.
        node.ssh.run(["update-initramfs", "-c", "-k", output("uname", "-r")], limit=1800)
        assert f"/dev/mapper/{WWID}" in output("slipway", "boot", "status")
        output("sync")
    with node.boot(folder / "second-boot"):
        node.ssh.wait_until_up(LOGIN_TIMEOUT * 3)
        wait_for_paths(2)
    (folder / "lun.img").unlink()
