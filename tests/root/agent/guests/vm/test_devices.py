"""The defaults of new VMs, and the node's devices and directories, with real libvirt and QEMU."""

import json
import os
import re
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.backup.definition import list_saved_disks
from agent.core.operation import load_operations
from agent.core.process import run
from agent.guest_model.host_devices import SHARES_FOLDER
from agent.guest_model.vm import Vm, get_seed_path
from agent.guests.vm.host_devices import reconcile_addresses
from agent.guests.vm.operations import VmQuery
from agent.storage.mounts import read_mount_sources
from tests.root.agent.guests.vm.real_node import POOL, SMALL, node, vm  # noqa: F401
from tests.unit.agent.guests.devices.sysfs import sysfs  # noqa: F401
from tests.unit.agent.own_node import make_mappable_folder

UUID = "5a1f0c9e-3b7d-4e62-9c48-0d2f6b8a7e13"


def ask_qemu(command):
    return run(["virsh", "qemu-monitor-command", "web", "--hmp", command]).stdout


def read_xml():
    return run(["virsh", "dumpxml", "--inactive", "web"]).stdout


def slipway(line, status=0):
    assert main(line.split()) == status, line


def test_a_new_vm_has_the_defaults_of_an_expert(vm):  # noqa: F811
    vm("create", "web", *SMALL, "--smbios-uuid", UUID, "--start")
    assert UUID in ask_qemu("info uuid") and "iothread" in ask_qemu("info iothreads")
    assert ", direct" in ask_qemu("info block")
    assert "free-page-reporting = true" in ask_qemu("info qtree")
    assert re.match("[0-9a-f-]{36}", ask_qemu("info vm-generation-id"))


def test_a_shared_directory_is_mounted_only_while_its_vm_runs(vm):  # noqa: F811
    make_mappable_folder(folder := Path("/var/tmp/photos"))
    os.chown(folder, 1234, 1234)
    vm("create", "web", *SMALL, "--share", folder, "--start")
    assert 'tag = "photos"' in ask_qemu("info qtree")
    (place,) = SHARES_FOLDER.glob("*/photos")
    # virtiofsd writes as root for the guest's root.
    os.chmod(place, 0o777)
    (place / "new").touch()
    assert (folder / "new").stat().st_uid > 65535
    vm("stop", "web", "--force")
    assert place not in read_mount_sources() and (folder / "new").exists()
    assert "node's own files" in vm("set", "web", "--share", "/etc", status=1)
    vm("set", "web", "--share", "none")
    assert "memfd" not in read_xml()


def test_a_vm_follows_the_address_of_its_mapping(vm, sysfs):  # noqa: F811
    for number, address in enumerate(("0000:3b:00.0", "0000:5e:00.0")):
        sysfs.add_pci(address, group=number)
    slipway("mapping create gpu pci node1=3b:00 node2=01:00")
    vm("create", "web", *SMALL, "--pci", "gpu")
    assert "bus='0x3b'" in read_xml()
    slipway("mapping set gpu node1=5e:00")
    assert reconcile_addresses() == []
    assert "bus='0x5e'" in read_xml() and "bus='0x3b'" not in read_xml()
    assert vm.show("web")["hardware"]["pci"] == ["gpu"]
    slipway("mapping set gpu node1=none")
    assert "has no device on node1" in vm("start", "web", status=1)
    slipway("mapping delete gpu", 1)
    vm("set", "web", "--pci", "none")
    assert "hostdev" not in read_xml()
    slipway("mapping delete gpu")


def test_one_of_two_usb_devices_with_the_same_ids_is_chosen_by_port(vm, sysfs):  # noqa: F811
    for number in (1, 2):
        sysfs.add_usb(f"1-{number}", "10c4:ea60", number)
    vm("create", "web", *SMALL)
    assert "Choose by port: 1-1, 1-2" in vm("set", "web", "--usb", "10c4:ea60", status=1)
    vm("set", "web", "--usb", "1-2")
    assert vm.show("web")["hardware"]["usb"] == ["1-2"]


def test_a_snippet_is_copied_and_is_never_a_link(vm, tmp_path):  # noqa: F811
    (tmp_path / "own").write_text("#cloud-config\ntimezone: Europe/Lisbon\n")
    slipway(f"snippet upload local:own.yaml {tmp_path}/own")
    vm("create", "web", *SMALL, "--snippet", "vendor=local:own.yaml")
    slipway("snippet delete local:own.yaml")
    vm("start", "web")
    shown = vm.show("web")
    assert b"Europe/Lisbon" in get_seed_path(shown["uuid"]).read_bytes()
    assert "Lisbon" not in json.dumps(shown)
    (link := POOL / "snippets/link").symlink_to(tmp_path / "own")
    assert "not a regular file" in vm("set", "web", "--snippet", "user=local:link", status=1)
    link.unlink()


@pytest.mark.parametrize("disk", ["/dev/loop0", "/dev/disk/by-id/../../loop0"])
def test_a_disk_of_the_node_is_named_by_its_id(vm, disk):  # noqa: F811
    vm("create", "web", *SMALL)
    vm("disk", "attach", "web", disk, status=1)
    assert "loop0" not in read_xml()


def test_an_independent_volume_is_in_no_snapshot_clone_or_backup(vm, tmp_path):  # noqa: F811
    vm("create", "web", *SMALL)
    slipway("volume create local/data 4M")
    vm("disk", "attach", "web", "local/vm-9999-volume-data")
    vm("snapshot", "web", "before")
    with (path := POOL / "vm-9999-volume-data").open("r+b") as file:
        file.write(b"a database")
    vm("rollback", "web", "before")
    assert path.read_bytes().startswith(b"a database")
    assert "left out" in vm("clone", "web", "copy") and list(vm.show("copy")["disks"]) == ["vda"]
    assert list_saved_disks(Vm(read_xml())) == ["vda"]
    vm("disk", "detach", "web", "vdb")
    assert "independent volume" in vm("rollback", "web", "before", status=1)


def test_every_pending_change_has_both_values_and_can_be_reverted(vm):  # noqa: F811
    def read_pending():
        return load_operations()["vm.show"](VmQuery(name="web")).pending

    vm("create", "web", *SMALL, "--start")
    before = read_pending()
    vm("set", "web", "--memory", "192M", "--cores", "3", "--boot", "cdrom,disk")
    pending = read_pending()
    assert ("cores", "2", "3") in [(x.setting, x.current, x.next) for x in pending]
    for change in pending:
        operation = load_operations()[change.undo.operation]
        operation(operation.parse_request({"name": "web", **change.undo.request}))
    assert read_pending() == before == ()


def test_no_change_is_reverted_to_something_else(vm):  # noqa: F811
    vm("create", "web", *SMALL, "--cpu", "x86-64-v2-AES", "--start")
    stored = read_xml()
    mac = re.search("mac address='(.+?)'", stored)[1]
    changed = stored.replace(mac, "52:54:00:00:00:09").replace(">qemu64<", ">Nehalem<")
    run(["virsh", "define", "/dev/stdin"], input=changed)
    pending = load_operations()["vm.show"](VmQuery(name="web")).pending
    assert {x.setting: x.undo for x in pending} == dict.fromkeys(("cpu", "net0", f"NIC {mac}"))
