"""The model finds every part of a guest, and changes definitions without losing anything."""

import subprocess
from pathlib import Path

import pytest

from agent.guest_model.container import ContainerConfig
from agent.guest_model.disk_locations import is_shared
from agent.guest_model.document import InvalidDefinitionError
from agent.guest_model.images import list_devices_with_backing_files
from agent.guest_model.parts import DeviceKind
from agent.guest_model.policy import (
    POLICY_TABLE,
    GuestOperation,
    group_devices_by_action,
)
from agent.guest_model.vm import Vm
from agent.storage.sources import DeviceSource
from tests.unit.agent.guest_model.samples import CONTAINER, STORAGES, VMS, vm_with


def refused(parts, operation=GuestOperation.FAILOVER):
    verdict = group_devices_by_action(parts, operation, lambda source: is_shared(source, STORAGES))
    return [str(part) for part in verdict.refused]


def test_the_table_has_every_kind_and_operation():
    assert set(POLICY_TABLE) == set(DeviceKind)
    assert {len(row) for row in POLICY_TABLE.values()} == {len(GuestOperation)}


def test_failover_refuses_exactly_the_parts_that_only_one_node_has():
    assert {name: refused(vm.parts) for name, vm in VMS.items()} == {
        "windows11": [],
        "several-disks": [],
        "cloud-image": ["removable media sda (/var/lib/libvirt/images/cloud-image-seed.iso)"],
        "linked-clone": ["backing file of vda (/var/lib/libvirt/images/template.qcow2)"],
        "lun": ["LUN sda (/dev/disk/by-id/wwn-0x5000000000000001)"],
        "passthrough": [
            "hugepages",
            "CPU or NUMA pinning <cputune>",
            "shared directory media (/srv/media)",
            "host device PCI 0000:5e:02.1",
            "host device PCI 0000:3b:00.0",
            "host device USB 1234:abcd",
        ],
    }
    assert refused(CONTAINER.parts) == ["mount /srv/photos (/srv/family photos)"]


def test_a_windows_vm_has_firmware_state_and_identity():
    assert [part.kind for part in VMS["windows11"].parts] == [
        *(
            DeviceKind.GENERATION_ID,
            DeviceKind.SMBIOS,
            DeviceKind.UEFI_VARIABLES,
        ),
        *(DeviceKind.DISK, DeviceKind.TPM_STATE, DeviceKind.NIC),
    ]


@pytest.mark.parametrize(
    ("devices", "settings", "kind"),
    [
        ("<teleporter/>", "", DeviceKind.UNKNOWN),
        ("<disk type='tape'><target dev='sda'/></disk>", "", DeviceKind.UNKNOWN),
        (
            "<serial type='file'><source xmlns:x='x' x:path='/a'/></serial>",
            "",
            DeviceKind.UNKNOWN,
        ),
        (
            "",
            "<qemu:commandline><qemu:arg value='-s'/></qemu:commandline>",
            DeviceKind.UNKNOWN,
        ),
        (
            "<serial type='dev'><source path='/dev/ttyS0'/></serial>",
            "",
            DeviceKind.HOST_DEVICE,
        ),
        (
            "<input type='evdev'><source dev='/dev/input/event1'/></input>",
            "",
            DeviceKind.HOST_DEVICE,
        ),
        ("<tpm><backend type='passthrough'/></tpm>", "", DeviceKind.HOST_DEVICE),
        ("<disk type='nvme'><target dev='vdb'/></disk>", "", DeviceKind.HOST_DEVICE),
        (
            "<serial type='pty'><log file='/etc/passwd'/></serial>",
            "",
            DeviceKind.HOST_OUTPUT,
        ),
        (
            "<emulator>/usr/bin/kvm<!-- -->/../../../tmp/x</emulator>",
            "",
            DeviceKind.HOST_FILE,
        ),
        ("", "<os><kernel>/boot/vmlinuz</kernel></os>", DeviceKind.HOST_FILE),
        (
            "",
            "<os><loader>/usr/share/OVMF/../../../etc/shadow</loader></os>",
            DeviceKind.HOST_FILE,
        ),
        ("", "<seclabel type='none'/>", DeviceKind.SECURITY_OVERRIDE),
    ],
)
def test_unusual_parts_are_found_and_can_be_removed(devices, settings, kind):
    vm = vm_with(devices, settings)
    assert [part.kind for part in vm.parts] == [kind]
    assert vm.without(vm.parts).parts == ()


def test_an_unknown_device_is_never_ignored():
    parts = vm_with("<teleporter type='fast'/>").parts
    for operation in GuestOperation:
        verdict = group_devices_by_action(parts, operation)
        named = [str(part) for part in verdict.refused + verdict.omitted]
        assert named == ["unknown device or setting <teleporter type='fast'>"]


def test_a_backing_file_that_only_the_image_names_is_a_part(tmp_path):
    create = ["qemu-img", "create", "-q", "-f", "qcow2"]
    subprocess.run([*create, tmp_path / "base", "1M"], check=True)
    subprocess.run([*create, "-F", "qcow2", "-b", "base", tmp_path / "middle"], check=True)
    subprocess.run([*create, "-F", "qcow2", "-b", "middle", tmp_path / "top"], check=True)
    (tmp_path / "base").unlink()
    disk = f"<disk><driver type='%s'/><source file='{tmp_path}/top'/><target dev='vda'/></disk>"

    def chain(image_format):
        parts = list_devices_with_backing_files(
            vm_with(disk % image_format), lambda source: source.path
        )
        return [Path(part.source.path).name for part in parts]

    assert chain("qcow2") == ["top", "middle", "base"]
    assert chain("raw") == ["top"]


def test_changes_keep_unknown_xml():
    unknown = '<!-- why --><qemu:commandline><qemu:arg value="-s" /></qemu:commandline>'
    vm = Vm(VMS["windows11"].xml.replace("<devices>", f"{unknown}<devices>"))
    changed = (
        vm.with_persistent_tpm()
        .with_source("sda", DeviceSource("/dev/zvol/tank/new", format="raw"))
        .with_variables_at(Path("/srv/vars"))
        .as_clone("copy", "6f1c2a34-5b6d-4e7f-8a90-0000000000ff")
    )
    assert unknown in changed.xml and "<libosinfo:os " in changed.xml
    assert changed.parts_of(DeviceKind.DISK)[0].source == DeviceSource(
        "/dev/zvol/tank/new", format="raw"
    )


def test_a_clone_shares_no_identity_with_its_source():
    clone = VMS["windows11"].as_clone("copy", "6f1c2a34-5b6d-4e7f-8a90-0000000000ff")
    for identity in (VMS["windows11"].uuid, "0b7d3c52", "52:54:00", "windows11_VARS"):
        assert identity not in clone.xml
    assert clone.name == "copy" and clone.parts_of(DeviceKind.GENERATION_ID)


def test_removing_media_leaves_the_drive():
    vm = VMS["cloud-image"]
    ejected = vm.without(vm.parts_of(DeviceKind.MEDIA))
    assert "seed.iso" not in ejected.xml and 'device="cdrom"' in ejected.xml


@pytest.mark.parametrize(
    "text", ["", "<domain>", "<pool/>", "<!DOCTYPE d [<!ENTITY a 'b'>]><domain/>", "<a>" * 9999]
)
def test_a_text_that_is_no_definition_gets_a_clear_error(text):
    with pytest.raises(InvalidDefinitionError):
        Vm(text)


def test_container_lines_are_read_as_lxc_reads_them():
    config = ContainerConfig(
        "\ufefflxc.mount.entry = /old old none bind 0 0\r\nlxc.mount.entry =\r\n"
        "lxc.mount.entry='/dev/dri dev/dri none bind 0 0'\r\nlxc.net.1.type = phys\r\n"
        "lxc.hook.pre-start = /root/hook.sh now\r\nlxc.future = 1\r\n# lxc.comment = 1\r\n"
    )
    assert refused(config.parts) == [
        "host device /dev/dri",
        "host device lxc.net.1",
        "host file lxc.hook.pre-start (/root/hook.sh)",
        "unknown device or setting lxc.future",
    ]
    assert config.without(config.parts).parts == ()


def test_container_values_are_replaced_in_place():
    config = ContainerConfig("# note\nlxc.arch = a\nlxc.group = b\nlxc.arch = c\n")
    changed = config.with_values({"lxc.arch": ["d"], "lxc.uts.name": ["e"]})
    assert changed.text == "# note\nlxc.arch = d\nlxc.group = b\nlxc.uts.name = e\n"
