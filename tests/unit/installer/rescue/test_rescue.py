"""The rescue: what is planned from what was found, and what is read off an installed system."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from agent.core.errors import SlipwayError
from installer.inventory.model import Inventory
from installer.rescue import execute
from installer.rescue.plan import (
    ActivateVolumes,
    AssembleArrays,
    BindMount,
    ImportPool,
    InstalledSystem,
    MountOtherFilesystems,
    MountRoot,
    RootCandidate,
    find_root_candidates,
    plan_mount,
    plan_read_only_mount,
    plan_storage_activation,
)
from installer.session.protocol import RebootOrPowerOff, RescueCommand
from tests.places import DATA
from tests.unit.installer.hall import Hall
from tests.unit.installer.plan.storage.machines import content, disk, machine

ROWS: list[dict[str, Any]] = [
    {"path": "/dev/sda", "type": "disk", "fstype": None, "mountpoints": [None]},
    {"path": "/dev/sda2", "type": "part", "fstype": "vfat", "mountpoints": [None]},
    {"path": "/dev/mapper/slipway-root", "type": "lvm", "fstype": "ext4", "mountpoints": [None]},
    # lsblk shows what lies on two disks twice.
    {"path": "/dev/mapper/slipway-root", "type": "lvm", "fstype": "ext4", "mountpoints": [None]},
    {"path": "/dev/sdb3", "type": "part", "fstype": "btrfs", "mountpoints": [None]},
    {"path": "/dev/sr0", "type": "rom", "fstype": "iso9660", "mountpoints": ["/run/live/medium"]},
    {"path": "/dev/sdc1", "type": "part", "fstype": "ext4", "mountpoints": ["/mnt"]},
]
DATASETS = [("rpool", "/rescue/rpool"), ("rpool/ROOT", "none"), ("rpool/ROOT/node", "/rescue")]


def found(*kinds: tuple[str, str]) -> Inventory:
    return machine(disk("sda", contents=[content("/dev/sda3", k, label=name) for k, name in kinds]))


@pytest.mark.parametrize(
    ("inventory", "planned"),
    [
        (found(), []),
        (found(("LVM2_member", "")), [ActivateVolumes()]),
        (found(("linux_raid_member", "")), [AssembleArrays(), ActivateVolumes()]),
        (
            found(("zfs_member", "rpool"), ("zfs_member", "rpool"), ("zfs_member", "tank")),
            [
                ImportPool(name="rpool", device="/dev/sda3"),
                ImportPool(name="tank", device="/dev/sda3"),
            ],
        ),
        (found(("ext4", "root")), []),
    ],
)
def test_only_what_is_there_is_started(inventory: Inventory, planned: list[object]) -> None:
    assert list(plan_storage_activation(inventory)) == planned


def test_what_may_be_a_root() -> None:
    made = list(find_root_candidates(ROWS, DATASETS, "/rescue"))
    assert made[0] == RootCandidate("/dev/mapper/slipway-root", "ext4", "ext4, lvm", on_lvm=True)
    assert made[-1] == RootCandidate("rpool/ROOT/node", "zfs", "zfs")
    btrfs = [x.options for x in made if x.device == "/dev/sdb3"]
    assert ("subvol=@",) in btrfs and () in btrfs
    assert {x.device for x in made} == {"/dev/mapper/slipway-root", "/dev/sdb3", "rpool/ROOT/node"}


def test_what_is_mounted_already_is_no_candidate() -> None:
    rows = json.loads((DATA / "util-linux/lsblk-rescue.json").read_text())["blockdevices"]
    # The other half of a btrfs that is mounted.
    assert {x.device for x in find_root_candidates(rows, (), "/rescue")} == {"/dev/sdf3"}


def test_looking_is_read_only_and_mounting_is_not() -> None:
    root = RootCandidate("/dev/sdb3", "btrfs", "btrfs, part", ("subvol=@",))
    assert plan_read_only_mount(root).options == ("subvol=@", "ro", "rescue=nologreplay")
    for kind, untouched in (("ext4", "noload"), ("xfs", "norecovery")):
        assert plan_read_only_mount(RootCandidate("/dev/sda3", kind, "")).options == (
            "ro",
            untouched,
        )
    mount, rest, *folders = plan_mount(root)
    assert mount == MountRoot(device="/dev/sdb3", filesystem="btrfs", options=("subvol=@",))
    assert rest == MountOtherFilesystems(pool="")
    assert folders == [BindMount(folder=name) for name in ("dev", "proc", "sys", "run")]
    zfs = list(plan_mount(RootCandidate("rpool/ROOT/node", "zfs", "zfs")))
    assert MountOtherFilesystems(pool="rpool") in zfs
    # Found in a pool that is imported read-only.
    assert zfs[0] == ImportPool(name="rpool", device="", writable=True)
    # As are logical volumes; only those of the chosen system's group are written to.
    volumes, *_ = plan_mount(RootCandidate("/dev/mapper/slipway-root", "ext4", "", on_lvm=True))
    assert volumes == ActivateVolumes(device="/dev/mapper/slipway-root")


def test_an_installed_system_is_described(tmp_path: Path) -> None:
    root = RootCandidate("/dev/sda3", "ext4", "ext4, part")
    assert execute.read_installed_system(root, tmp_path) is None
    for folder in ("etc/slipway", "usr/lib"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "usr/lib/os-release").write_text('NAME=Debian\nPRETTY_NAME="Debian 13"\n')
    (tmp_path / "etc/hostname").write_text("node1\n")
    system = execute.read_installed_system(root, tmp_path)
    assert system == InstalledSystem(
        name="node1, Debian 13", device="/dev/sda3", storage="ext4, part", slipway=False
    )
    (tmp_path / "etc/slipway/node.toml").touch()
    again = execute.read_installed_system(root, tmp_path)
    assert again and again.slipway


@pytest.fixture
def hall(monkeypatch: pytest.MonkeyPatch) -> Hall:
    done: list[object] = []
    system = InstalledSystem(name="node1", device="/dev/sda3", storage="ext4, part", slipway=True)
    candidate = RootCandidate("/dev/sda3", "ext4", "ext4, part")
    rows = [{"path": "/dev/sda3", "type": "part", "fstype": "ext4", "mountpoints": [None]}]
    for name, replacement in {
        "execute_action": done.append,
        "unmount_system": lambda: None,
        "unmount_and_deactivate_storage": lambda: done.append("end"),
        "list_block_devices": lambda: rows,
        "list_datasets": lambda: [],
        "find_installed_systems": lambda found: [(candidate, system)] if list(found) else [],
        "reinstall_boot_loader": lambda: ["/dev/sda: 3 changes"],
        "set_root_password": lambda _password: done.append("password"),
    }.items():
        monkeypatch.setattr(execute, name, replacement)
    hall = Hall()
    hall.machine.done = done  # type: ignore[assignment]
    hall.begin()
    return hall


def ask(hall: Hall, action: str, **fields: object) -> str:
    reply = hall.ask(RescueCommand.model_validate({"action": action, **fields}))
    return reply.error or str(reply.result.get("said", ""))


def test_find_mount_repair_and_leave(hall: Hall) -> None:
    assert "mount a system first" in ask(hall, "boot-loader")
    assert not ask(hall, "find")
    assert hall.session.state.stage == "rescue" and len(hall.session.state.systems) == 1
    assert "is not in the list" in ask(hall, "mount", system=4)
    assert not ask(hall, "mount", system=0)
    assert hall.session.state.systems[0].place == "/rescue"
    assert "unmount it first" in ask(hall, "mount", system=0)
    assert "3 changes" in ask(hall, "boot-loader")
    assert "8 or more" in ask(hall, "password", password="short")
    assert "password was changed" in ask(hall, "password", password="correct horse")
    assert not ask(hall, "release")
    assert hall.state()["systems"] == []
    assert hall.machine.done[-1] == "end"


def test_a_search_that_fails_is_over(hall: Hall, monkeypatch: pytest.MonkeyPatch) -> None:
    def broken() -> list[object]:
        raise SlipwayError("lsblk ended with status 1")

    monkeypatch.setattr(execute, "list_block_devices", broken)
    assert "lsblk" in ask(hall, "find")
    assert not hall.session.state.busy


@pytest.mark.parametrize("busy", [False, True])
def test_a_restart_lets_go_first(hall: Hall, monkeypatch: pytest.MonkeyPatch, busy: bool) -> None:
    def end() -> None:
        hall.machine.done.append("end")
        if busy:
            raise SlipwayError("zpool ended with status 1")

    monkeypatch.setattr(execute, "unmount_and_deactivate_storage", end)
    ask(hall, "find")
    assert not hall.ask(RebootOrPowerOff(mode="reboot")).error
    assert hall.machine.done[-1] == "end"
    assert hall.session.orders.get_nowait() == RebootOrPowerOff(mode="reboot")


def test_the_id_of_the_host_that_a_pool_belongs_to() -> None:
    assert execute.parse_zfs_host_id((DATA / "zfs/label").read_text()) == 1645447489
    assert execute.parse_zfs_host_id("failed to unpack label 0\n") == 0
