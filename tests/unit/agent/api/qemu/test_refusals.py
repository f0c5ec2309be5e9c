"""Options that are refused by name before any operation runs."""

import pytest

from agent.api.errors import ApiError
from agent.api.guest_config import collect_texts
from agent.api.qemu.changes import translate_creation
from agent.api.qemu.options import VmOptions, is_known_key
from agent.core.errors import SlipwayError
from agent.guests.vm.model import DriveChange, NewDisk

REFUSED = """
args -device x | hookscript local:snippets/a | hostpci0 gpu | usb0 host=1:2 | virtiofs0 /etc
cicustom user=local:iso/a.iso | citype configdrive2 | scsi31 local:1 | name a/b | ostype plan9
scsi0 /dev/sda | scsi0 file=/etc/shadow | scsi0 local:0,import-from=/etc/shadow | scsi0 local:0
scsi0 local:0,import-from=local:import/../../x | scsi0 local:100/vm-100-disk-0.qcow2
scsi0 local:1,import-from=local:import/a.qcow2 | scsi0 local:import/a.qcow2 | scsi0 local:1,backup=x
scsi0 local:1,format=vmdk | scsi0 local:1,cache=x | scsi0 local:1,serial=<x> | scsi0 local:1,cyls=9
scsi0 local:9999999999 | scsi0 local:1,mbps=nan | virtio0 local:1,ssd=1 | scsi0 local:1,size=big
ide2 /etc/shadow,media=cdrom | ide2 cdrom,media=cdrom | ide2 none,media=cdrom,cache=none
net0 virtio | net0 pcnet,bridge=vmbr0 | net0 virtio=01:00:00:00:00:01,bridge=vmbr0
net0 virtio,bridge=vmbr0,trunks=2;x | net0 virtio,bridge=vmbr0,tag=5000 | net0 virtio,bridge=a'b
serial0 /dev/ttyS0 | rng0 source=/dev/sda | vga type=std,clipboard=vnc | watchdog model=x
memory 1 | memory lots | cores 0 | vcpus 2 | cpu host,hidden=1 | cpu host,flags=aes | cpu a/b
cpulimit inf | cpuunits -1 | affinity all | machine virt | bios uefi | keyboard <x> | hotplug 0
efidisk0 /vars | tpmstate0 local:1,version=v3 | smbios1 uuid=0
smbios1 base64=1,sku=? | agent 1,type=isa | agent fstrim_cloned_disks=x | freeze 1 | reboot 0
boot order=hostpci0 | boot a | bootdisk sda | ipconfig0 ip=192.0.2.5 | ipconfig0 ip=2001:db8::1/64
sshkeys secret | nameserver example.org | searchdomain a/b | ciuser a:b | startup down=x
"""


@pytest.mark.parametrize("case", REFUSED.strip().replace("\n", " | ").split(" | "))
def test_an_unsupported_option_is_refused_by_name(case):
    key, _, text = case.partition(" ")
    with pytest.raises(ApiError) as refusal:
        texts = collect_texts(VmOptions.parse({key: text}), VmOptions)
        translate_creation(texts, 100, "node1", pool=None, start=False)
    assert (refusal.value.status, list(refusal.value.errors)) == (400, [key])


def test_only_known_keys_can_be_deleted():
    assert all(map(is_known_key, ("cicustom", "scsi30", "unused3", "rng0", "hostpci2", "tags")))
    assert not any(map(is_known_key, ("scsi", "scsi31", "scsi01", "unused", "colour", "net1x")))


@pytest.mark.parametrize("name", ["/etc/shadow", "local:../x", "https://example.org/a", "a"])
def test_the_operations_accept_only_stored_images(name):
    for build in (lambda: NewDisk(image=name), lambda: DriveChange(iso=name)):
        with pytest.raises((ValueError, SlipwayError), match="pattern"):
            build()
