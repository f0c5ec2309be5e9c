"""Excluded disks, freezing, replacing and the restore test, on a node without a cluster."""

from contextvars import Context

import pytest

from agent.__main__ import main
from agent.backup import boot_test as restore_test
from agent.backup import executor
from agent.backup.boot_test import RestoreTestRequest, boot_backup
from agent.backup.holding import lock_folder_retention
from agent.backup.replacement import vms as replacement
from agent.backup.replacement.operations import ReplaceRequest, replace_guest
from agent.backup.repository import snapshots
from agent.backup.repository.query import list_repositories
from agent.backup.transfer import running
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guest_model import disks
from agent.guest_model.drives import list_drives
from agent.guest_model.excluded_disks import list_excluded_disks, with_exclusion
from agent.guest_model.isolation import isolate
from agent.guest_model.volume_record import read_volume_record
from agent.guests.vm.disks.model import SetDiskRequest
from agent.guests.vm.disks.operations import change_disk
from agent.node import hypervisor
from agent.node.guest_lock import GuestBusy
from agent.storage.sources import DeviceSource
from tests.lab import writers
from tests.root.agent.backup.repository.maintenance import list_alerts, open_window
from tests.root.agent.backup.vm_parts import read_vm
from tests.unit.agent.backup.transfer.guests import (
    DISK,
    MIB,
    assert_restored,
    back_up,
    copy_disk,
    list_times,
    make_disk,
    restore,
)
from tests.unit.agent.backup.vms import IMAGES, images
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
    change_disk(SetDiskRequest(name="web", disk="vdb", backup=True))
    replace_guest(ReplaceRequest(guest="web", target=target))
    assert disks.list_targets(read_vm("web")) == {"vda"}
    assert [x.path for x in read_volume_record(read_vm("web")).detached] == [f"{IMAGES}/web.vdb"]
    assert (IMAGES / "web.vdb").exists()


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


@pytest.mark.parametrize("is_repository", [True, False])
def test_retention_spares_the_backup_that_replaces_a_vm(
    vault, tmp_path, monkeypatch, is_repository
):
    define("web", make_disk("web", "vda", "raw", MIB, 0))
    saved = copy_disk(IMAGES / "web.vda", "raw", tmp_path / "vda")
    back_up("web", target := "vault" if is_repository else str(tmp_path))
    make_disk("web", "vda", "raw", MIB, 0)

    def apply_retention(_folder):
        if is_repository:
            ids = [each.id for each in snapshots.list_snapshots(vault)]
            with pytest.raises(SlipwayError, match="has locked it"):
                snapshots.delete_snapshots(vault, ids, wait=0)
        else:
            with pytest.raises(GuestBusy):
                Context().run(lock_folder_retention("web", "retention", 0).__enter__)
        calls.append(len(list_times(target)))

    calls = []
    monkeypatch.setattr(replacement, "verify_checksums", apply_retention)
    replace_guest(ReplaceRequest(guest="web", target=target))
    assert calls == [1]
    assert_restored("web", "vda", saved)


def test_the_freeze_covers_the_instant_and_its_failure_is_reported(tmp_path, messages, monkeypatch):
    define_web()
    run(["virsh", "start", "web"])
    monkeypatch.setattr(running, "has_connected_agent", lambda _vm: True)
    log = tmp_path / "calls"
    verb = '[ "$1" != --connect ] || shift 2; echo "$1"'
    stand_in("virsh", f'({verb}) >>{log}; exec /usr/bin/virsh "$@"')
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
    [vault] = list_repositories()
    assert (vault.tests["web"].backup, vault.tests["web"].error) == (list_times()[0], "")

    make_disk("web", "vda", "raw", MIB)
    (IMAGES / "web.vda").replace(IMAGES / "web")
    back_up("web")
    with pytest.raises(SlipwayError, match="has not come up: it has written to no disk"):
        boot_backup(RestoreTestRequest(guest="web", target="vault", timeout=2))
    assert [x.name for x in hypervisor.list_vms()] == ["web"] and images() == [IMAGES / "web"]


@pytest.fixture
def slipway(capsys):
    """Runs the command line, and returns what it has printed."""

    def call(words, status=0):
        ended, printed = main(words.split()), "".join(capsys.readouterr())
        assert ended == status, printed
        return printed

    return call


def test_a_scheduled_restore_test_is_an_alert_until_it_passes(slipway, monkeypatch):
    define("web", DISK.format("raw", writers.make_disk(IMAGES / "web"), "vda", ""))
    slipway(f"backup repository set vault --test-vms web {' '.join(open_window())}")
    assert "there is no backup of web" in slipway("backup repository run-due")
    assert list_alerts() == [("warning", "repository/vault/restore-test/web")]
    assert "failed restore tests: web" in slipway("backup repository list")
    slipway("backup run web --to vault")
    assert slipway("backup repository run-due") == ""
    with monkeypatch.context() as patch:
        patch.setattr(restore_test, "read_available_bytes", lambda: 63 * MIB)
        assert "needs 64 MiB of RAM" in slipway("backup test web --from vault", status=1)
    assert "has come up" in slipway("backup test web --from vault") and list_alerts() == []

    slipway("backup repository set vault --test-storage missing")
    assert "missing" in slipway("backup test web --from vault", status=1) and list_alerts()
    slipway("backup repository set vault --test-vms=")
    assert list_alerts() == []


def test_a_restore_test_deletes_only_the_copy_of_an_interrupted_one(slipway):
    left, own = "restore-test-00000001", "restore-test-00000002"
    for name in (left, own):
        define(name, make_disk(name, "vda", "raw", MIB))
    run(["virsh", "define", "/dev/stdin"], input=isolate(read_vm(left)).xml)
    assert left not in executor.list_guests_to_back_up()
    slipway("backup test web --from vault", status=1)
    assert [x.name for x in hypervisor.list_vms()] == [own] and images() == [IMAGES / f"{own}.vda"]


def test_an_excluded_disk_stays_excluded_when_it_gets_options(slipway):
    define_web()
    slipway("vm disk set web vda --no-backup")
    slipway("vm disk set web vda --cache writeback --limits total_iops_sec=500")
    options = next(x.options for x in list_drives(read_vm("web")).values() if x.target == "vda")
    assert (options.cache, options.limits) == ("writeback", {"total_iops_sec": 500})
    assert not options.backup


def test_a_tag_selects_a_vm_for_a_list(slipway):
    define_web()
    assert len(slipway("vm list --tag prod").splitlines()) == 1
    slipway("vm set web --tags prod")
    _, row = slipway("vm list --tag prod").splitlines()
    assert row.split()[1:4] == ["vm", "web", "stopped"]


def test_the_command_line_excludes_a_disk_and_extracts_a_file(slipway, tmp_path):
    define_web()
    (tree := tmp_path / "tree").mkdir()
    (tree / "letter").write_text("Dear reader")
    run(["mkfs.ext4", "-q", "-F", "-d", tree, IMAGES / "web.vdb"])
    slipway("vm disk set web vda --no-backup")
    rows = slipway("vm disk list web").splitlines()
    assert [row.split()[0] for row in rows if "no backup" in row] == ["vda"]
    assert "vdz" in slipway("vm disk set web vdz --no-backup", status=1)
    slipway("backup run web --to vault")
    assert slipway("backup files web --from vault") == "vdb/\n"
    assert "letter" in slipway("backup files web /vdb --from vault").splitlines()
    slipway(f"backup extract web /vdb/letter --from vault --output {tmp_path}/letter")
    assert (tmp_path / "letter").read_text() == "Dear reader"
    assert "no backup of db" in slipway("backup files db --from vault", status=1)
    assert "no backup repository" in slipway(f"backup files web --from {tmp_path}", status=1)
    slipway("vm disk set web vda --backup")
    slipway("backup run web --to vault")
    assert slipway("backup files web --from vault") == "vda/\nvdb/\n"
