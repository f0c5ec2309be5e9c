"""A stored definition follows the disks of the running VM."""

import pytest

from agent.guest_model.live import copy_disks_from_running_vm
from agent.guest_model.parts import DeviceKind
from tests.unit.agent.guest_model.samples import VMS, vm_with

SLOT = "<address type='pci' bus='0x05'/>"


def disk(path, target="vda", more="", device="disk"):
    return f"<disk device='{device}'><source file='{path}'/>{more}<target dev='{target}'/></disk>"


def based_on(path, more="<backingStore/>"):
    return f"<backingStore type='file' index='2'><source file='{path}'/>{more}</backingStore>"


def sources(vm):
    return [
        f"{part.name} {part.source}"
        for part in vm.parts_of(DeviceKind.DISK, DeviceKind.BACKING_FILE)
    ]


@pytest.mark.parametrize(
    ("stored", "running"),
    [
        pytest.param(disk("/a"), disk("/b", more=based_on("/a")), id="external snapshot"),
        pytest.param(disk("/a"), disk("/b", more="<backingStore/>"), id="block copy"),
        pytest.param(
            disk("/b", more=based_on("/a")), disk("/b", more="<backingStore/>"), id="block pull"
        ),
        pytest.param(disk("/a"), disk("/a") + disk("/b", "vdb"), id="hot-plug"),
        pytest.param(disk("/a") + disk("/b", "vdb"), disk("/a"), id="hot-unplug"),
    ],
)
def test_the_next_start_uses_the_disks_that_were_written_last(stored, running):
    followed = copy_disks_from_running_vm(
        vm_with(stored + "<!-- mine --><teleporter/>"), vm_with(running)
    )
    assert sources(followed) == sources(vm_with(running))
    assert "<!-- mine --><teleporter />" in followed.xml and "index=" not in followed.xml
    assert copy_disks_from_running_vm(followed, vm_with(running)) is followed


@pytest.mark.parametrize(
    ("stored", "running"),
    [
        (disk("/b"), disk("/b", more=based_on("/a") + "<alias name='virtio-disk0'/>")),
        (disk("/a"), disk("/a", more="<mirror file='/b'><source file='/b'/></mirror>")),
        (disk("/a", more="<transient/>"), disk("/a.TRANSIENT", more=based_on("/a"))),
        (disk("/a"), disk("/a") + disk("/install.iso", "sda", device="cdrom")),
        *(
            (vm.xml.partition("<devices>")[2].partition("</devices>")[0],) * 2
            for vm in VMS.values()
        ),
    ],
    ids=["probed chain", "unfinished copy", "transient", "media", *VMS],
)
def test_other_differences_leave_the_definition_alone(stored, running):
    vm = vm_with(stored)
    assert copy_disks_from_running_vm(vm, vm_with(running)) is vm


def test_a_plugged_disk_brings_its_controller_and_takes_no_used_address():
    stored = vm_with(f"<interface type='user'>{SLOT}</interface>")
    running = vm_with(disk("/a", "sda") + f"<controller type='scsi' index='0'>{SLOT}</controller>")
    followed = copy_disks_from_running_vm(stored, running).xml
    assert 'controller type="scsi"' in followed and followed.count("<address") == 1
