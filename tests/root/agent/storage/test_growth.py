"""How a thin pool, a shared volume group and LVM's filter change. tests/kernel runs the tools."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node.disk import arrays
from agent.node.storage import Zfs
from agent.ownership.disk_dependencies import USERS
from agent.storage import guest_devices, registry
from agent.storage.entries import make_entry
from agent.storage.management import growth as planning
from agent.storage.management import section
from agent.storage.management.growth import VolumeGroup, divide_space
from agent.storage.management.new_disks import NewDisk
from agent.storage.management.plan import plan_extension
from agent.storage.model import Lvm, SharedLvm
from agent.storage.thin import ThinUsage
from tests.places import TOP
from tests.storage_table import format_table
from tests.unit.agent.own_node import own_folders

GIB = 1 << 30
SAN = SharedLvm(volume_group="san", wwids=("3" * 33,))
LUN = "/dev/disk/by-path/ip-192.0.2.5:3260-iscsi-iqn.2026-01.org.example:a-lun-1"


@pytest.mark.parametrize(
    ("free", "size", "reserve", "gained"),
    [
        (116, 0, 16, (98, 1)),
        (2, 1, 0, (1, 0)),
        (16, 0, 16, (0, 0)),
        (116, 50, 0, (50, 0)),
        (101, 100, 0, (0, 1)),
    ],
)
def test_a_pool_leaves_room_for_its_metadata_and_the_reserve(free, size, reserve, gained):
    group, pool = VolumeGroup((), GIB, 300 * GIB, free * GIB), ThinUsage(100 * GIB, 0, GIB, 0)
    assert divide_space(group, pool, size * GIB, reserve * GIB) == tuple(x * GIB for x in gained)


@pytest.mark.parametrize(("free", "growth"), [(19, 0), (20, 20), (43, 20), (44, 44)])
def test_a_pool_grows_automatically_only_in_whole_steps(free, growth):
    assert ThinUsage(100, 0, 1, 0, group_free=free).growth == growth


def test_udev_can_examine_but_not_reread_the_disks_that_zfs_partitions(tmp_path, monkeypatch):
    old, new = disks = [str(tmp_path / x) for x in ("sda", "sdb")]
    run(["touch", *disks])
    leaves = {"sda": {"name": "sda", "path": f"{old}1", "state": "ONLINE"}}
    status = json.dumps({"pools": {"tank": {"vdevs": {"tank": {"vdevs": leaves}}}}})
    monkeypatch.setattr(planning, "run", lambda _: SimpleNamespace(stdout=status))
    monkeypatch.setattr(planning, "read_new_disk", lambda path, *_, **__: NewDisk(path, GIB, ()))
    monkeypatch.setattr(arrays, "map_partitions_to_disks", lambda: {f"{old}1": old, new: new})
    granted = {}

    def try_locks(argv, **_):
        attempts = (["flock", "--nonblock", how, x, "true"] for x in disks for how in ("-s", "-x"))
        granted[argv[1]] = [run(each, check=False).status == 0 for each in attempts]

    run_plan(planning.plan_growth("tank", Zfs(dataset="tank/guests"), [new], 0), runner=try_locks)
    assert granted["online"] == granted["add"] == [True, False] * 2
    assert all(granted["pool-refresh"])


def test_a_shared_group_in_use_gains_a_lun_but_does_not_lose_one(monkeypatch):
    monkeypatch.setattr(registry, "load", dict)
    monkeypatch.setattr(section, "local_node_name", lambda: "node1")
    monkeypatch.setattr(section, "load_users", lambda: replace(USERS, list_vms=lambda *_: ["web"]))
    old = {"san": make_entry(SAN, "")}
    new = plan_extension(old, "san", ["2" * 17, "3" * 33], [])
    assert new["san"].to_storage().wwids == ("3" * 33, "2" * 17)
    assert not section.check_storages(old, new)
    assert section.check_storages(new, old) == ["these guests have disks on the storage san: web"]
    for entries in (old, {"san": make_entry(Lvm(volume_group="san"), "")}):
        with pytest.raises(SlipwayError, match="only a shared-lvm storage"):
            plan_extension(entries, "san", [], ["192.0.2.5"])


def test_the_filter_spares_the_nodes_own_devices_and_the_administrators_filter(
    tmp_path, monkeypatch
):
    def hide(*luns):
        guest_devices.hide_guest_devices(luns, ["own", "slipway"])
        return run(["lvmconfig", "devices/global_filter"]).stdout.strip().partition("=")[2]

    groups = {
        ("own", "1"): ["/dev/rbd3p1"],
        ("slipway", "2"): ["/dev/sda3"],
        ("slipway", "3"): ["/dev/zd0p3"],
    }
    monkeypatch.setattr(guest_devices, "_read_groups", lambda: groups)
    with own_folders(tmp_path):
        before = guest_devices.LVM_LOCAL_CONFIG.read_text()
        # Such a path may be another member's disk, and this node's system disk.
        assert hide("/dev/disk/by-path/pci-0000:00:17.0-ata-1") == '"r|^/dev/zd[0-9]|"'
        assert "ip-192[.]0[.]2[.]5:3260" in hide(LUN)
        with guest_devices.LVM_LOCAL_CONFIG.open("a") as file:
            file.write(own := 'devices { global_filter = [ "r|/dev/sdz|" ] }\n')
        assert hide(LUN) == '"r|/dev/sdz|"'
        assert guest_devices.LVM_LOCAL_CONFIG.read_text() == before + own


def test_the_manual_has_what_the_drivers_declare():
    assert format_table() in (TOP / "docs/storage.md").read_text()
