"""Volumes in files, with the real qemu-img and libvirt, and the plans for other storages."""

import os
import signal
from contextlib import suppress
from pathlib import Path

import pytest

from agent.core.cancellation import Cancelled, cancellable, catch_cancellation
from agent.core.command_plan import command, format_plan, run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.preconditions import PreconditionError
from agent.core.process import ProcessResult, run
from agent.guests.volumes import find_independent_volumes
from agent.node.hypervisor import Pool, list_volumes
from agent.node.storage import Directory
from agent.storage import connection
from agent.storage.model import Iscsi, Nfs, Rbd
from agent.storage.sources import DeviceSource
from agent.storage.volumes.devices import ExternalVolume
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.lvm import LvmVolume
from agent.storage.volumes.model import MIB, Image, UnsupportedError, VolumeInfo
from agent.storage.volumes.query import NodeStorages, inspect_existing, read_storages
from agent.storage.volumes.zfs import ZfsVolume
from tests.unit.agent.own_node import libvirt, own_folders, own_network, stand_in

POOLS = NodeStorages(
    {
        "nas": Pool("nas", "netfs", True, "/var/lib/slipway/storages/nas", 0, 0),
        "down": Pool("down", "netfs", False, "/var/lib/slipway/storages/down", 0, 0),
        "tank": Pool("tank", "zfs", True, "", 0, 0, "tank/guests"),
        "group": Pool("group", "logical", True, "", 0, 0, "vg"),
        "san": Pool("san", "iscsi", True, "", 0, 0),
    },
    {
        "nas": Nfs(server="192.0.2.9", export="/guests"),
        "down": Nfs(server="192.0.2.8", export="/guests"),
        "san": Iscsi(portal="192.0.2.9", target="iqn.2026-11.org.example:disks"),
    },
)
ZVOL = ZfsVolume(storage="tank", name="web-vda", parent="tank/guests")
LUN = "/dev/disk/by-path/ip-192.0.2.9:3260-iscsi-iqn.2026-11.org.example:disks-lun-1"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with own_folders(tmp_path_factory.mktemp("node")), libvirt():
        yield


@pytest.fixture
def storages(node, tmp_path):
    connection.connect_storage("disks", Directory(path=tmp_path))
    yield read_storages()
    connection.force_disconnect("disks", Directory(path=tmp_path))


def write(volume, pattern):
    run(["qemu-io", "-f", volume.format, "-c", f"write -P {pattern} 0 4k", volume.image.location])


def holds(volume, pattern):
    argv = ["qemu-io", "-r", "-f", volume.format, "-c", f"read -P {pattern} 0 4k"]
    return run([*argv, volume.image.location], check=False).status == 0


def test_a_file_goes_through_its_whole_life(storages, tmp_path):
    volume = storages.name_volume("disks", "my web/vda")
    run_plan(volume.plan_allocate(MIB))
    assert volume.path == tmp_path / "my_web_vda.qcow2"
    assert volume.path.stat().st_mode & 0o777 == 0o600
    assert f"disks/{volume.name}" in list_volumes()
    assert storages.find_volume(volume.source) == volume
    write(volume, 1)
    run_plan(volume.plan_snapshot("one"))
    run_plan(volume.plan_grow(inspect_existing(volume), 2 * MIB))
    write(volume, 2)
    seen = inspect_existing(volume)
    assert (seen.size, seen.snapshots) == (2 * MIB, ("one",))
    run_plan((*volume.plan_rollback(seen, "one"), *volume.plan_delete_snapshot(seen, "one")))
    assert holds(volume, 1) and volume.inspect() == VolumeInfo(MIB, seen.identity)

    full = storages.name_volume("disks", "copy", raw=True)
    linked = storages.name_volume("disks", "my web/vda")
    run_plan((*full.plan_fill(volume.image, 3 * MIB), *linked.plan_link(volume, MIB)))
    assert linked.name == "my_web_vda-2.qcow2" and holds(linked, 1)
    assert full.path.stat().st_size == 3 * MIB and holds(full, 1)
    for each in (linked, full, volume):
        run_plan(each.plan_delete(inspect_existing(each)))
    assert os.listdir(tmp_path) == [] and volume.inspect() is None


def test_a_vms_volume_is_not_named_like_a_containers_snapshot(storages):
    assert (
        storages.name_volume("disks", "container-db.daily-0").name == "container-db_daily-0.qcow2"
    )
    assert storages.name_volume("disks", "web.example.org-vda").name == "web.example.org-vda.qcow2"


def test_a_failure_after_any_step_leaves_no_file(storages, tmp_path):
    volume = storages.name_volume("disks", "web")
    plan = volume.plan_fill(Image('json:{"driver":"null-co","size":4096}', ""), MIB)
    for done in range(len(plan) + 1):
        with pytest.raises(SlipwayError, match="false exited"):
            run_plan((*plan[:done], command("false")))
        assert os.listdir(tmp_path) == []


@pytest.mark.parametrize("done", [0, 2])
def test_a_file_that_appears_meanwhile_is_kept(storages, tmp_path, done):
    volume = storages.name_volume("disks", "web")
    plan = volume.plan_allocate(MIB)
    with pytest.raises(SlipwayError):
        run_plan((*plan[:done], command("cp", __file__, volume.path), *plan[done:]))
    assert os.listdir(tmp_path) == [volume.name]
    assert volume.path.read_text() == Path(__file__).read_text()


def test_a_file_that_was_replaced_is_not_deleted(storages, tmp_path):
    volume = storages.name_volume("disks", "web", raw=True)
    run_plan(volume.plan_allocate(MIB))
    plan = volume.plan_delete(inspect_existing(volume))
    (tmp_path / "other").write_text("data")
    (tmp_path / "other").replace(volume.path)
    with pytest.raises(PreconditionError):
        run_plan(plan)
    assert volume.path.read_text() == "data"


@pytest.mark.parametrize(
    "source, kind, name, shared",
    [
        (DeviceSource("/var/lib/slipway/storages/nas/a"), FileVolume, "nas/a", True),
        (DeviceSource("/var/lib/slipway/storages/nas/x/a"), FileVolume, "", True),
        (DeviceSource("/srv/a"), FileVolume, "", False),
        (DeviceSource(pool="tank", name="a"), ZfsVolume, "tank/a", False),
        (DeviceSource("/dev/zvol/tank/guests/a"), ZfsVolume, "tank/a", False),
        (DeviceSource("/dev/zvol/other/a"), ZfsVolume, "", False),
        (DeviceSource("/dev/vg/a"), LvmVolume, "group/a", False),
        (DeviceSource("/dev/sdb"), ExternalVolume, "", False),
        (DeviceSource(LUN), ExternalVolume, f"san/{Path(LUN).name}", True),
        (DeviceSource(protocol="nbd", name="a"), ExternalVolume, "", True),
    ],
)
def test_a_source_is_found_on_its_storage(source, kind, name, shared):
    volume = POOLS.find_volume(source)
    assert (type(volume), str(volume), volume.shared) == (kind, name or str(source), shared)


@pytest.mark.parametrize(
    "storage, code", [("down", ErrorCode.UNAVAILABLE), ("none", ErrorCode.NOT_FOUND)]
)
def test_nothing_is_created_below_a_storage_that_is_not_mounted(storage, code):
    with pytest.raises(SlipwayError) as raised:
        POOLS.name_volume(storage, "web")
    assert raised.value.code is code


def test_an_error_names_why_a_volume_cannot_do_it():
    with pytest.raises(UnsupportedError, match="snapshots, because it is a logical volume"):
        POOLS.get_volume("group", "a").plan_snapshot("one")
    with pytest.raises(UnsupportedError, match="snapshots, because it is a raw file"):
        POOLS.get_volume("nas", "a").plan_snapshot("one")
    with pytest.raises(UnsupportedError, match="only its storage server can"):
        POOLS.find_volume(DeviceSource(LUN)).plan_grow(VolumeInfo(MIB, ""), 2 * MIB)


def test_new_extents_of_a_logical_volume_are_zeroed():
    volume = POOLS.get_volume("group", "a")
    assert "--zeroout --offset 0 /dev/vg/a" in format_plan(volume.plan_allocate(MIB))
    grown = format_plan(volume.plan_grow(VolumeInfo(4 * MIB, "uuid"), 5 * MIB))
    assert f"--size {8 * MIB}b vg/a" in grown and f"--zeroout --offset {4 * MIB} " in grown


def test_a_zvol_keeps_newer_snapshots_and_clones(node):
    rows = [
        f"tank/guests/web-vda 77 {MIB} -",
        f"tank/guests/web-vda@one 78 {MIB} tank/guests/copy",
        f"tank/guests/web-vda@two 79 {MIB} ",
        f"tank/guests/web-vda@syncoid_node1 80 {MIB} ",
    ]
    stand_in("zfs", "printf '" + "\\n".join(rows).replace(" ", "\\t") + "\\n'")
    seen = inspect_existing(ZVOL)
    assert seen == VolumeInfo(MIB, "77", ("one", "two", "syncoid_node1"), ("tank/guests/copy",))
    assert "77 && zfs rollback -r" in format_plan(ZVOL.plan_rollback(seen, "two"))
    with pytest.raises(SlipwayError, match="newer are: two\n"):
        ZVOL.plan_rollback(seen, "one")
    with pytest.raises(SlipwayError, match="has linked clones: tank/guests/copy"):
        ZVOL.plan_delete(seen)


def test_a_zvol_does_not_roll_back_past_a_preserved_disk():
    seen = VolumeInfo(MIB, "77", ("one", "syncoid_a"), origins={"tank/returned": "syncoid_a"})
    with pytest.raises(SlipwayError, match="origin of these volumes: tank/returned"):
        ZVOL.plan_rollback(seen, "one")


def test_a_listing_does_not_refresh_a_pool_whose_monitors_are_down():
    ceph = Rbd(monitors=("127.0.0.1",), pool="guests")
    storages = NodeStorages({"ceph": Pool("ceph", "rbd", True, "", 0, 0)}, {"ceph": ceph})
    with own_network(), pytest.raises(SlipwayError, match="no server of the storage ceph answers"):
        find_independent_volumes(storages, "ceph")


def test_a_cancelled_resize_still_zeroes_the_new_extents():
    def cancel_at_lvextend(argv, **_options):
        programs.append(argv[0])
        if argv[0] == "lvextend":
            signal.raise_signal(signal.SIGTERM)
        return ProcessResult(argv, 0, f"{4 * MIB} uuid", "")

    volume, programs = LvmVolume(storage="group", name="web-vda", group="vg"), []
    with suppress(Cancelled), catch_cancellation(), cancellable():
        run_plan(volume.plan_grow(VolumeInfo(4 * MIB, "uuid"), 8 * MIB), cancel_at_lvextend)
    assert programs[-1] == "blkdiscard"
