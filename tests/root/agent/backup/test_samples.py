"""Each realistic definition goes through the planners of backup, restore and clone."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.backup import definition, local_guests, plan, vms
from agent.backup.model import Backup
from agent.guest_model import restore
from agent.guest_model.lxc import config
from agent.guest_model.lxc.model import ContainerNetwork
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm
from agent.node import hypervisor
from agent.storage.sources import DeviceSource
from tests.unit.agent.guest_model.samples import CONTAINER, VMS, vm_with

TIME = "20260301T030000Z"
IMAGES = Path("/restored")
# For each VM: the disks in its backup, and the kinds of part that are not.
EXPECTED = {
    "cloud-image": (["vda"], {DeviceKind.MEDIA}),
    "linked-clone": (["vda"], set()),
    "lun": (["vda", "sda"], set()),
    "passthrough": (
        ["vda"],
        {DeviceKind.HOST_DEVICE, DeviceKind.SHARED_DIRECTORY},
    ),
    "several-disks": (["vda", "vdb", "vdc"], set()),
    "windows11": (["sda"], set()),
}


@pytest.mark.parametrize("name", VMS)
def test_a_backup_has_every_disk_and_names_what_it_lacks(name, monkeypatch, capsys):
    vm, (disks, lacking) = VMS[name], EXPECTED[name]
    monkeypatch.setattr(hypervisor, "read_definition", lambda *_, **__: vm.xml)
    monkeypatch.setattr(hypervisor, "list_vms", tuple)
    commands = vms.plan_backup(name, Path("/backups"), TIME)
    assert [Path(each.argv[-1]).name for each in commands[-1].preconditions] == [
        f"{disk}.copy.data" for disk in disks
    ]
    (copy,) = (each for each in commands if each.argv[0] == "virtnbdbackup")
    assert ("--compress" in copy.argv) == (name not in ("lun", "several-disks"))
    assert any(each.writes.endswith("firmware.tar") for each in commands) == (name == "windows11")
    warnings = [f"warning: {name}: not in the backup: {part}" for part in vm.parts_of(*lacking)]
    assert capsys.readouterr().err.splitlines() == warnings


@pytest.mark.parametrize("renamed", [False, True])
@pytest.mark.parametrize("name", VMS)
def test_a_restored_vm_uses_only_its_own_files(name, renamed, tmp_path, monkeypatch, capsys):
    old, (disks, lacking) = VMS[name], EXPECTED[name]
    monkeypatch.setattr(local_guests, "list_vms", lambda: (old,))
    (tmp_path / "vmconfig.copy.xml").write_text(old.xml)
    for disk in disks:
        plan.get_virtnbdbackup_file_path(tmp_path, disk).write_bytes(bytes(512))
    monkeypatch.setattr(vms, "read_disk_size", lambda *_: 512)
    backup, new_name = Backup("vm", name, TIME, tmp_path), "copy" if renamed else name
    sources = {
        target: DeviceSource(f"{IMAGES}/{new_name}-{target}.qcow2", format="qcow2")
        for target in vms.read_folder_disks(backup, new_name)
    }
    new = Vm(vms.prepare_restored_vm(backup, new_name, sources, IMAGES, dry_run=False).xml)
    assert {str(part.source) for part in new.parts if part.source} == {
        *(f"{IMAGES}/{new_name}-{disk}.qcow2" for disk in disks),
        *([f"/var/lib/libvirt/qemu/nvram/{new_name}_VARS.fd"] if name == "windows11" else []),
    }
    warnings = capsys.readouterr().err
    assert not new.parts_of(*lacking) and all(str(x) in warnings for x in old.parts_of(*lacking))
    assert (old.uuid in new.xml) == ("<mac " in new.xml) == (not renamed)
    assert "<genid>" not in new.xml
    assert len(new.parts_of(DeviceKind.GENERATION_ID)) == len(
        old.parts_of(DeviceKind.GENERATION_ID)
    )


def test_a_restore_has_the_drives_that_the_vm_was_running_with():
    def disk(target):
        return f"<disk><source file='/{target}'/><target dev='{target}'/></disk>"

    stored = vm_with(disk("vda") + disk("vdb"), "<title>next start</title>")
    merged = restore.with_running_drives(stored, vm_with(disk("vda") + disk("vdc")))
    sources = {each: DeviceSource(str(IMAGES / each), format="qcow2") for each in ("vda", "vdc")}
    new, omitted = definition.make_restored_definition(merged, "web", "", sources, {})
    assert {part.name: part.source for part in new.parts} == sources and "next start" in new.xml
    assert [part.name for part in omitted] == ["vdb"]


def test_a_restored_container_has_no_mounts_and_names_them():
    text, left = config.make_restored_config(CONTAINER.text, "mounts", "dir:/new")
    assert "lxc.mount.entry" not in text and sum("lxc.mount.entry" in line for line in left) == 4


def test_a_clone_keeps_mounts_but_no_mac_address_or_log_file():
    more = "lxc.net.1.hwaddr = 52:54:00:12:34:08\nlxc.log.file = /var/log/mounts\n"
    text = config.make_clone_config(
        CONTAINER.text + more, "copy", "dir:/new", ContainerNetwork("", "00:16:3e:00:00:09")
    )
    assert text.count("lxc.mount.entry") == 4
    assert "52:54:00" not in text and "00:16:3e:00:00:09" in text and "lxc.log" not in text
