"""What a VM has besides its disks survives backup and restore, with libvirt and the real tools."""

from __future__ import annotations

import os
import shutil
import socket
from pathlib import Path
from types import SimpleNamespace

import pytest

from agent.backup import executor
from agent.backup import files as backup_files
from agent.backup import local_guests, virtnbd
from agent.backup.checksums import write_checksums
from agent.cluster.pacemaker import corosync_conf
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guest_model import firmware
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm
from agent.node import hypervisor
from agent.ownership.keys import OwnershipClaim, definition_copy_path
from tests.root.agent.backup.vm_parts import (
    CONSOLE,
    DISK,
    DRIVE,
    STATE,
    TPM,
    back_up,
    lose_node,
    make_legacy,
    node,
    read_vm,
    system_disk,
)
from tests.unit.agent.backup.restores import restore_folder
from tests.unit.agent.backup.vms import IMAGES, KEEP_ONE, LOADER
from tests.unit.agent.own_node import PROGRAMS, define, stand_in

__all__ = ["node", "system_disk"]


def define_windows():
    define("win", DISK + TPM + CONSOLE, LOADER)
    firmware.write_state(read_vm("win"), STATE)


def test_a_vm_keeps_its_firmware_state_password_and_autostart(tmp_path, capsys):
    define_windows()
    run(["virsh", "autostart", "win"])
    uuid, made = read_vm("win").uuid, back_up("win", tmp_path)
    planned, failed = executor.plan_backups(["win"], tmp_path, KEEP_ONE)
    assert failed == ()
    print(*planned.commands, sep="\n")
    lose_node()
    print(*restore_folder("win", tmp_path, None, "win", dry_run=True).commands, sep="\n")
    restore_folder("win", tmp_path, None, "win")
    vm = read_vm("win")
    assert firmware.read_state(vm) == STATE and vm.uuid == uuid
    assert "passwd='hunter22'" in vm.xml and "listen='0.0.0.0'" in vm.xml
    assert [each.autostart for each in hypervisor.list_domain_definitions()] == [True]
    files = (made, made / backup_files.FIRMWARE_STATE, *firmware.state_files(vm).values())
    assert not any(path.stat().st_mode & 0o077 for path in files if path.exists())
    printed = capsys.readouterr()
    assert printed.err == "" and "swtpm" in printed.out
    assert not any(secret in printed.out for secret in ("hunter22", "sealed key", "boot entries"))


def test_a_vm_without_disks_is_backed_up_and_restored(tmp_path):
    define("netboot", TPM + CONSOLE, LOADER)
    firmware.write_state(read_vm("netboot"), STATE)
    run(["virsh", "autostart", "netboot"])
    back_up("netboot", tmp_path)
    lose_node()
    restore_folder("netboot", tmp_path, None, "netboot")
    assert firmware.read_state(read_vm("netboot")) == STATE
    assert [each.autostart for each in hypervisor.list_domain_definitions()] == [True]


def test_a_copy_gets_the_saved_state_and_the_original_keeps_its_own(tmp_path):
    define_windows()
    run(["virsh", "autostart", "win"])
    back_up("win", tmp_path)
    newer = dict.fromkeys(STATE, b"newer")
    firmware.write_state(read_vm("win"), newer)
    restore_folder("win", tmp_path, None, "copy")
    assert firmware.read_state(read_vm("copy")) == STATE
    assert firmware.read_state(read_vm("win")) == newer
    assert [each.name for each in hypervisor.list_domain_definitions() if each.autostart] == ["win"]


def test_state_that_a_removed_vm_left_is_replaced_unless_the_restore_fails(tmp_path):
    define_windows()
    vm, made = read_vm("win"), back_up("win", tmp_path)
    newer = dict.fromkeys(STATE, b"newer")
    firmware.write_state(vm, newer)
    run(["virsh", "undefine", "win", "--keep-nvram", "--keep-tpm"])
    stored = made / backup_files.STORED_DEFINITION
    stored.write_text(vm.xml.replace("tpm-crb", "no-such-model"))
    write_checksums(made)
    with pytest.raises(SlipwayError, match="virsh"):
        restore_folder("win", tmp_path, None, "win")
    assert firmware.read_state(vm) == newer
    stored.write_text(vm.xml)
    write_checksums(made)
    restore_folder("win", tmp_path, None, "win")
    assert firmware.read_state(vm) == STATE


def test_the_state_of_a_renamed_vm_is_not_overwritten(tmp_path):
    define_windows()
    back_up("win", tmp_path)
    run(["virsh", "domrename", "win", "renamed"])
    restore_folder("win", tmp_path, None, "win")
    old, new = (Vm(hypervisor.read_definition(name)) for name in ("renamed", "win"))
    assert set(firmware.state_files(old).values()).isdisjoint(firmware.state_files(new).values())


@pytest.mark.parametrize("name", ["win", "copy"])
def test_a_backup_of_an_earlier_release_restores_what_it_has(tmp_path, capsys, name):
    define_windows()
    make_legacy(back_up("win", tmp_path))
    lose_node()
    restore_folder("win", tmp_path, None, name)
    assert firmware.read_state(read_vm(name)) == {firmware.VARIABLES: b"boot entries"}
    assert "0.0.0.0" not in read_vm(name).xml
    warnings = capsys.readouterr().err
    assert "has no TPM state" in warnings and "no console password" in warnings


def test_a_uefi_vm_that_never_started_is_restored_and_the_tools_warning_shown(tmp_path, capsys):
    define("new", DISK, LOADER)
    back_up("new", tmp_path)
    assert capsys.readouterr().err.startswith("warning: new: Failed to copy [/var/lib/libvirt/")
    lose_node()
    restore_folder("new", tmp_path, None, "new")
    assert "has no UEFI variables" in capsys.readouterr().err and read_vm("new").name == "new"


def test_a_failed_freeze_is_explained(capsys):
    line = "[2026-03-01 02:00:00] WARNING fs fs - freeze [main]: Guest agent is not responding\n"
    virtnbd.run_backup_tool("web", IMAGES / "web.socket", lambda: SimpleNamespace(stderr=line))
    assert "web: its file systems were not frozen" in capsys.readouterr().err


def test_a_backup_without_one_of_its_disks_has_failed(tmp_path):
    define("web", DISK)
    stand_in("virtnbdbackup", "exit 0")
    try:
        (problem,) = executor.back_up_guests(["web"], tmp_path, KEEP_ONE)
    finally:
        (PROGRAMS / "virtnbdbackup").unlink()
    assert "vda was not saved" in problem and list(tmp_path.glob("vm/web/*")) == []


def test_small_media_and_boot_files_are_restored_and_large_media_ejected(tmp_path, capsys):
    seed, installer, kernel = IMAGES / "seed.iso", IMAGES / "install.iso", IMAGES / "vmlinuz"
    for path in (seed, installer, kernel):
        path.write_text(path.name)
    os.truncate(installer, 1 << 30)
    drives = DRIVE.format(seed, "sda") + DRIVE.format(installer, "sdb")
    define("cloud", DISK + drives, f"<kernel>{kernel}</kernel>")
    back_up("cloud", tmp_path)
    lose_node()
    restore_folder("cloud", tmp_path, None, "cloud")
    vm = read_vm("cloud")
    files = {
        part.name: part.source.path for part in vm.parts_of(DeviceKind.MEDIA, DeviceKind.HOST_FILE)
    }
    contents = {name: Path(path).read_text() for name, path in files.items()}
    assert contents == {"sda": "seed.iso", "kernel": "vmlinuz"} and "dev='sdb'" in vm.xml
    assert Path(files["sda"]).name == "cloud-sda.medium"
    assert capsys.readouterr().err.splitlines() == [
        f"warning: cloud: {what}: removable media sdb ({installer})"
        for what in ("not in the backup", "left out of the restored VM")
    ]


def test_a_lun_is_restored_as_a_disk_of_its_own(tmp_path):
    data = tmp_path / "lun"
    data.write_bytes(b"rows" * (1 << 18))
    device = run(["losetup", "--find", "--show", data]).stdout.strip()
    lun = f"""<disk type='block' device='lun'><driver name='qemu' type='raw'/>
    <source dev='{device}'/><target dev='sda' bus='scsi'/><shareable/></disk>"""
    try:
        define("db", f"{DISK}{lun}<controller type='scsi' model='virtio-scsi'/>")
        made = back_up("db", tmp_path)
    finally:
        run(["losetup", "--detach", device])
    run(["cmp", made / "sda.copy.data", data])
    restore_folder("db", tmp_path, None, "copy")
    assert device not in read_vm("copy").xml
    run(["qemu-img", "compare", "-f", "qcow2", "-F", "raw", IMAGES / "copy-sda.qcow2", data])


@pytest.fixture
def stopped_under_ha(monkeypatch, tmp_path):
    """Only the cluster knows the VM `win`. Pacemaker's answers are files in the returned folder."""
    define_windows()
    definition_copy_path("vm-win").parent.mkdir(parents=True, exist_ok=True)
    definition_copy_path("vm-win").write_text(read_vm("win").xml)
    run(["virsh", "undefine", "win", "--keep-nvram", "--keep-tpm"])
    monkeypatch.setattr(
        local_guests,
        "_claims",
        lambda _cluster: {"vm-win": OwnershipClaim(socket.gethostname(), ("1",))},
    )
    (tmp_path / "crm_mon").write_text('<r><resource id="vm-win" active="false"/></r>')
    (tmp_path / "cibadmin").write_text("<status/>")
    for name in ("crm_mon", "cibadmin"):
        stand_in(name, f"cat {tmp_path / name}")
    corosync_conf.PATH.touch()
    yield tmp_path
    corosync_conf.PATH.unlink(missing_ok=True)
    definition_copy_path("vm-win").unlink()
    shutil.rmtree(firmware.TPM_FOLDER, ignore_errors=True)
    for name in ("crm_mon", "cibadmin", "qemu-img"):
        (PROGRAMS / name).unlink(missing_ok=True)


def test_a_stopped_ha_vm_keeps_its_firmware_state(stopped_under_ha, tmp_path):
    back_up("win", tmp_path)
    corosync_conf.PATH.unlink()
    restore_folder("win", tmp_path, None, "copy")
    assert firmware.read_state(read_vm("copy")) == STATE


@pytest.mark.parametrize(
    "event",
    [
        f"touch {IMAGES}/system",
        """echo '<r><resource id="vm-win" active="true"><node/></resource></r>' >crm_mon""",
        """echo '<s><lrm_resource id="vm-win"><lrm_rsc_op operation="stop"/></lrm_resource></s>' \
        >cibadmin""",
    ],
    ids=["writes", "runs elsewhere", "ran elsewhere"],
)
def test_a_stopped_ha_vm_that_starts_meanwhile_gets_no_backup(stopped_under_ha, tmp_path, event):
    older = back_up("win", tmp_path)
    stand_in("qemu-img", f'/usr/bin/qemu-img "$@" && cd {tmp_path} && {event}')
    (problem,) = executor.back_up_guests(["win"], tmp_path, KEEP_ONE)
    assert "win has started" in problem and list(older.parent.iterdir()) == [older]
