"""A copy of the system: by the real btrfs; LVM and ZFS are in the laboratory."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from agent.core.command_plan import run_plan
from agent.core.preconditions import PreconditionError
from agent.core.process import run
from agent.lifecycle.upgrade import rollback
from agent.lifecycle.upgrade.root_snapshots import BtrfsRoot, LvmRoot, RootVolume, ZfsRoot
from tests.unit.agent.own_node import own_folders, stand_in

OWN = ["quiet", "ro"]
GUESTS = "var/lib/slipway/guests"
TOP = Path(BtrfsRoot.TOP)


@pytest.fixture
def root(tmp_path: Path) -> Iterator[BtrfsRoot]:
    """A btrfs with a system in the subvolume "@", and guests in one of its own."""
    image, memory = tmp_path / "disk", tmp_path / "memory"
    image.touch()
    os.truncate(image, 160 << 20)
    memory.mkdir()
    run(["mkfs.btrfs", "--quiet", image])
    with own_folders(memory):
        disk = run(["losetup", "--find", "--show", image]).stdout.strip()
        try:
            made = BtrfsRoot(disk, "@")
            TOP.mkdir()
            run(["mount", disk, TOP])
            run(["btrfs", "subvolume", "create", TOP / "@"])
            (TOP / "@" / GUESTS).parent.mkdir(parents=True)
            run(["btrfs", "subvolume", "create", TOP / "@" / GUESTS])
            (TOP / "@/version").write_text("old")
            (TOP / "@" / GUESTS / "disk").write_text("first")
            run(["umount", TOP])
            yield made
        finally:
            run(["umount", TOP], check=False)
            run(["losetup", "--detach", disk])


def seen(root: BtrfsRoot) -> dict[str, str]:
    """What the disk has now."""
    run(["mount", root.device, TOP])
    files = [path for path in TOP.rglob("*") if path.is_file()]
    found = {str(path.relative_to(TOP)): path.read_text() for path in files}
    run(["umount", TOP])
    return found


def test_after_a_rollback_only_the_copy_is_removed(root: BtrfsRoot) -> None:
    run_plan(root.keep())
    run(["mount", root.device, TOP])
    (TOP / "@/version").write_text("new")
    (TOP / "@" / GUESTS / "disk").write_text("second")
    run(["umount", TOP])
    lines = root.settle()
    # The power fails after the first line, then after the second …
    for count in range(1, len(lines) + 1):
        run(["sh", "-ec", "\n".join(lines[:count])])
        run(["umount", TOP], check=False)
    assert seen(root) == {"@/version": "new", f"@/{GUESTS}/disk": "second"}


def test_deleting_the_reserve_frees_its_space_despite_the_snapshot(root, monkeypatch):
    monkeypatch.setattr(rollback.config, "load", lambda: Mock(boot=Mock(esps=())))
    reserve = TOP / "@/var/lib/slipway/reserve"
    run(["mount", root.device, TOP])
    run(["fallocate", "--length", "32M", reserve])
    run(["umount", TOP])
    run_plan(root.keep())
    rollback._install_rollback_program(root)
    run(["mount", root.device, TOP])
    reserve.unlink()
    run(["btrfs", "filesystem", "sync", TOP])
    assert shutil.disk_usage(TOP).used < 32 << 20


def test_an_old_system_that_is_not_needed_goes_alone(root: BtrfsRoot) -> None:
    before = seen(root)
    run_plan(root.keep())
    assert len(seen(root)) == len(before) + 1
    run_plan(root.forget())
    assert seen(root) == before
    with pytest.raises(PreconditionError):
        run_plan(root.forget())
    assert seen(root) == before


@pytest.mark.parametrize(
    ("root", "own", "old"),
    [
        (
            LvmRoot("slipway", "root", "ext4"),
            ["root=/dev/mapper/slipway-root", *OWN],
            {"root=/dev/slipway/old-system", *OWN},
        ),
        (
            LvmRoot("slipway", "root", "xfs"),
            ["root=/dev/mapper/slipway-root", *OWN],
            {"root=/dev/slipway/old-system", "rootflags=nouuid", *OWN},
        ),
        (
            ZfsRoot("rpool/ROOT/slipway"),
            ["root=ZFS=rpool/ROOT/slipway", "boot=zfs", *OWN],
            {"root=ZFS=rpool/ROOT/old-system", "boot=zfs", *OWN},
        ),
        (
            BtrfsRoot("UUID=1-2", "@"),
            ["root=UUID=1-2", "rootflags=subvol=@,degraded", *OWN],
            {"root=UUID=1-2", "rootflags=subvol=@old-system,degraded", *OWN},
        ),
    ],
)
def test_the_kernel_finds_the_copy(root: RootVolume, own: list[str], old: set[str]) -> None:
    assert set(root.parameters(own)) == old


@pytest.mark.parametrize(
    ("name", "copy"), [("root", False), ("old-system", True), ("[old-system]", True)]
)
def test_a_copy_on_lvm_is_known_while_it_waits_to_be_merged(
    name: str, copy: bool, tmp_path: Path
) -> None:
    """Said by LVM 2.03.31."""
    mounted = json.dumps({"filesystems": [{"source": "/dev/dm-1", "fstype": "ext4"}]})
    with own_folders(tmp_path):
        for program, said in (("findmnt", mounted), ("lvs", f"  slipway {name}")):
            stand_in(program, f"echo '{said}'")
        assert rollback.runs_from_snapshot() is copy


def test_a_btrfs_root_is_known_after_the_loss_of_its_mounted_disk(tmp_path):
    mounted = {"source": "/dev/sda3[/@]", "fstype": "btrfs", "fsroot": "/@", "uuid": None}
    with own_folders(tmp_path):
        stand_in("findmnt", f"echo '{json.dumps({'filesystems': [mounted]})}'")
        stand_in("btrfs", "echo 'Label: none  uuid: 1234'")
        assert rollback.detect_root_volume() == BtrfsRoot("UUID=1234", "@")
