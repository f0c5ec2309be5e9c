"""Excluded disks, freezing, replacing and the restore test, on a node without a cluster."""

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guest_model import disks
from agent.guest_model.drives import list_drives
from agent.guest_model.excluded_disks import list_excluded_disks, with_exclusion
from agent.guest_model.parts import DeviceSource
from agent.guests.backup.transfer import running
from agent.guests.replacement.operations import ReplaceRequest, replace_guest
from agent.guests.restore_test.operations import RestoreTestRequest, boot_backup
from agent.guests.vms.disks.model import SetDiskRequest
from agent.guests.vms.disks.operations import change_disk
from agent.node import hypervisor
from tests.lab import writers
from tests.unit.agent.guests.backup.test_machines import IMAGES, images
from tests.unit.agent.guests.backup.test_vm_parts import read_vm
from tests.unit.agent.guests.backup.transfer.guests import (
    DISK,
    MIB,
    assert_restored,
    back_up,
    copy_disk,
    list_times,
    make_disk,
    restore,
)
from tests.unit.agent.own_node import PROGRAMS, define, stand_in

pytestmark = pytest.mark.usefixtures("node", "vault")
# The VM cannot start with this NIC.
NIC = "<interface type='bridge'><source bridge='missing'/></interface>"


def define_web():
    define("web", make_disk("web", "vda", "qcow2", MIB, 0) + make_disk("web", "vdb", "raw", MIB, 0))


@pytest.mark.parametrize("is_repository", [True, False])
def test_an_excluded_disk_is_left_out(tmp_path, messages, is_repository):
    define_web()
    change_disk(SetDiskRequest(name="web", disk="vdb", backup=False))
    back_up("web", target := "vault" if is_repository else str(tmp_path))
    assert "web: not in the backup: the excluded disk vdb" in messages
    assert not list(tmp_path.glob("vm/web/*/vdb*"))
    restore("web", "copy", target)
    assert disks.list_targets(read_vm("copy")) == {"vda"}
    assert_restored("copy", "vda", copy_disk(IMAGES / "web.vda", "qcow2", tmp_path / "vda"))
    with pytest.raises(SlipwayError, match="would delete its disk vdb"):
        replace_guest(ReplaceRequest(guest="web", target=target))


def test_an_exclusion_follows_only_its_own_disk():
    define_web()
    vm, other = with_exclusion(read_vm("web"), "vdb", excluded=True), DeviceSource("/other")
    assert [each.options.backup for each in list_drives(vm).values()] == [True, False]
    assert list_excluded_disks(disks.with_moved_disk(vm, "vdb", other)) == ["vdb"]
    assert list_excluded_disks(vm.with_source("vdb", other)) == []
    same = disks.list_disks(vm)[1].source
    assert list_excluded_disks(disks.with_new_disk(disks.without_disk(vm, "vdb"), same)) == []


def test_a_vm_is_replaced_with_its_backup(tmp_path):
    define("web", make_disk("web", "vda", "raw", MIB, 0))
    saved, uuid = copy_disk(IMAGES / "web.vda", "raw", tmp_path / "vda"), read_vm("web").uuid
    back_up("web")
    make_disk("web", "vda", "raw", MIB, 0)
    replace_guest(ReplaceRequest(guest="web", target="vault"))
    assert_restored("web", "vda", saved)
    assert read_vm("web").uuid == uuid and images() == [IMAGES / "web-vda.qcow2"]


def test_the_freeze_covers_the_instant_and_its_failure_is_reported(tmp_path, messages, monkeypatch):
    define_web()
    run(["virsh", "start", "web"])
    monkeypatch.setattr(running, "has_connected_agent", lambda _vm: True)
    log = tmp_path / "calls"
    stand_in("virsh", f'echo "$1" >>{log}; exec /usr/bin/virsh "$@"')
    try:
        back_up("web")
    finally:
        (PROGRAMS / "virsh").unlink()
    assert "domfsfreeze\nbackup-begin\ndomfsthaw\n" in log.read_text()
    (warning,) = (each for each in messages if "frozen" in each)
    assert "only crash-consistent" in warning and "agent is not configured" in warning
    assert len(list_times()) == 1


def test_the_restore_test_boots_a_copy_without_a_network(messages):
    define("web", DISK.format("raw", writers.make_disk(IMAGES / "web"), "vda", "") + NIC)
    back_up("web")
    boot_backup(RestoreTestRequest(guest="web", target="vault"))
    assert messages[-1].endswith("has come up: it writes to its disks.")

    make_disk("web", "vda", "raw", MIB)
    (IMAGES / "web.vda").replace(IMAGES / "web")
    back_up("web")
    with pytest.raises(SlipwayError, match="has not come up: it has written to no disk"):
        boot_backup(RestoreTestRequest(guest="web", target="vault", timeout=2))
    assert [x.name for x in hypervisor.list_vms()] == ["web"] and images() == [IMAGES / "web"]
