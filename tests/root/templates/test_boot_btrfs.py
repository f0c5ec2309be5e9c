"""The initrd's choice of the disk from which a real btrfs mirror is mounted."""

from pathlib import Path

import pytest

from agent.core.process import run
from agent.core.template import TEMPLATES
from tests.accidents.disks import TABLE, mirror, mount_without
from tests.unit.agent.own_node import own_folders

SCRIPT = TEMPLATES / "initramfs/etc/initramfs-tools/scripts/local-premount/slipway-btrfs"
FUNCTIONS = 'get_fstype() { blkid -o value -s TYPE "$1"; }; sleep() { :; }'
MOUNT = Path("/var/lib/libvirt/mirror")


def choose_root(found, folder):
    """Run the script as the initrd does, which reads its parameters afterwards."""
    script = SCRIPT.read_text().replace(". /scripts/functions", FUNCTIONS)
    run(["sh", "-c", script.replace("/conf/", f"{folder}/")], env={"ROOT": found})
    read = f"[ -e {folder}/param.conf ] && . {folder}/param.conf; echo $ROOT"
    return run(["sh", "-c", read], env={"ROOT": found}).stdout.strip()


@pytest.mark.parametrize("found", [0, 1, 2], ids=["old", "partner", "new"])
def test_the_root_mounts_after_a_replaced_disk_has_returned(found, tmp_path, tmp_path_factory):
    with own_folders(tmp_path_factory.mktemp("node")):
        MOUNT.mkdir()
        with mirror(MOUNT) as disks:
            partitions = old, partner, new = [f"{disk}p1" for disk in disks]
            mount_without(old, partner, MOUNT)
            run(["sfdisk", "--quiet", disks[2]], input=TABLE)
            run(["btrfs", "replace", "start", "-B", "1", new, MOUNT])
            (MOUNT / "data").write_text("written since")
            run(["umount", MOUNT])
            run(["btrfs", "device", "scan", "--forget", partner, new])
            run(["btrfs", "device", "scan", *partitions])
            run(["mount", choose_root(partitions[found], tmp_path), MOUNT])
            assert (MOUNT / "data").read_text() == "written since"
