"""Which guests start after a storage became available late, with libvirt's own daemon."""

from pathlib import Path

import pytest

from agent.core.files import write_atomically
from agent.core.process import run
from agent.guest_model.lxc.query import describe_storage
from agent.guest_model.lxc.record import ContainerMetadata, with_disks
from agent.guests.late_storages import start_guests_on_pool
from agent.guests.shutdown import RESUME_DIR, UNIT
from agent.lifecycle.first_boot.steps.storages import NetworkStorageStep
from agent.node.storage import Directory, LvmThin, Zfs, pool_xml
from agent.node.systemd import Systemd
from agent.ownership.query import HA_MARKER_DIR
from agent.storage import connection, registry
from agent.storage.data_pools import DATA_POOLS
from tests.unit.agent.own_node import define, libvirt, mount, own_folders, stand_in

DISK = "<disk type='{}' device='disk'><source {}/><target dev='vda'/></disk>"
FOLDER, ELSEWHERE = Directory(path=DATA_POOLS / "late"), Directory(path=Path("/srv"))
FILE = DISK.format("file", f"file='{FOLDER.path}/disk'")
TANK = Zfs(dataset="late")


def define_container(name, storage, autostart):
    record = ContainerMetadata(storage=storage, disk_bytes=1, template="")
    text = with_disks(f"lxc.start.auto = {autostart}\n", name, record)
    write_atomically(Path("/var/lib/lxc", name, "config"), text)
    write_atomically(Path("/var/lib/lxc", name, "slipway.json"), record.model_dump_json())


@pytest.mark.parametrize(
    ("pool", "vm_pool", "disk"),
    [
        (FOLDER, FOLDER, FILE),
        (LvmThin(volume_group="late", thin_pool="data"), FOLDER, FILE),
        (TANK, TANK, DISK.format("block", "dev='/dev/zvol/late/disk'")),
    ],
    ids=["btrfs", "lvm-thin", "zfs"],
)
def test_only_the_autostart_guests_of_the_pool_start(pool, vm_pool, disk, tmp_path):
    with own_folders(tmp_path), libvirt():
        stand_in("systemctl", 'echo "$@" >/run/slipway/called')
        define("waits", disk)
        define("manual", disk)
        define("stopped", DISK.format("file", f"file='{ELSEWHERE.path}/disk'"))
        for name in ("waits", "stopped"):
            run(["virsh", "autostart", name])
        define_container("waits", pool, 1)
        define_container("manual", pool, 0)
        define_container("stopped", ELSEWHERE, 1)
        start_guests_on_pool("late", pool, vm_pool)
        assert {path.name for path in RESUME_DIR.iterdir()} == {"vm-waits", "container-waits"}
        assert Path("/run/slipway/called").read_text() == f"start --no-block {UNIT}\n"


@pytest.fixture
def waiting(tmp_path):
    """The storage `late` is not connected, and the container `waits` has its disk there."""
    with own_folders(tmp_path), libvirt():
        stand_in("systemctl", 'echo "$@" >>/run/slipway/called')
        registry.save("late", FOLDER, "")
        define_container("waits", describe_storage("late", FOLDER), 1)
        yield


def test_a_connected_storage_starts_its_autostart_containers_once(waiting):
    storage = describe_storage("late", FOLDER)
    define_container("manual", storage, 0)
    define_container("stopped", ELSEWHERE, 1)
    define_container("managed", storage, 1)
    write_atomically(HA_MARKER_DIR / "container-managed", "")
    write_atomically(Path("/var/lib/lxc/damaged/config"), "lxc.start.auto = 1\n")
    write_atomically(Path("/var/lib/lxc/damaged/slipway.json"), "{")

    connection.connect_storage("late", FOLDER, dry_run=True)
    assert not RESUME_DIR.exists()
    assert connection.connect_all() == {}
    assert [path.name for path in RESUME_DIR.iterdir()] == ["container-waits"]
    run(["virsh", "pool-destroy", "late"])
    assert connection.connect_all() == {}
    assert Path("/run/slipway/called").read_text().count(f"start --no-block {UNIT}\n") == 1


@pytest.mark.parametrize("by_libvirt", [False, True], ids=["by the agent", "by libvirt"])
def test_a_reconnection_starts_no_guest_that_was_stopped(waiting, by_libvirt):
    """The pool was activated during the boot, and is deactivated by a failed refresh."""
    write_atomically(FOLDER.path / "disk", "\0" * 512)
    if by_libvirt:
        run(["virsh", "pool-define", "/dev/stdin"], input=pool_xml("late", FOLDER, ""))
        run(["virsh", "pool-start", "late"])
    assert NetworkStorageStep(Systemd()).prove() == ""
    define("stopped", FILE)
    run(["virsh", "autostart", "stopped"])
    define_container("stopped", describe_storage("late", FOLDER), 1)
    away = FOLDER.path.rename(FOLDER.path.with_name("away"))
    run(["virsh", "pool-refresh", "late"], check=False)
    away.rename(FOLDER.path)
    assert connection.list_inactive_storages() == ("late",)

    assert connection.connect_all() == {}
    state = run(["virsh", "domstate", "stopped"]).stdout.strip()
    run(["virsh", "destroy", "stopped"], check=False)
    assert state == "shut off" and not (RESUME_DIR / "container-stopped").exists()
    assert connection.list_inactive_storages() == ()


def test_a_storage_is_connected_although_no_start_can_be_recorded(waiting, capsys):
    RESUME_DIR.mkdir(parents=True)
    mount("tmpfs", RESUME_DIR, "tmpfs", options="nr_inodes=1")
    assert connection.connect_all() == {}
    assert connection.list_inactive_storages() == ()
    assert "were not started: [Errno 28] No space left" in capsys.readouterr().err
