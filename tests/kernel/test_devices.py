"""Real PCI, USB and block devices of the node, which its own VM emulates."""

import json
from pathlib import Path

import pytest

from agent.core.wait import wait_until
from agent.guests.devices import usb
from agent.guests.vm.usb import reconcile_usb
from tests.kernel import KERNEL
from tests.kernel.node import add_storage, sh, slipway
from tests.unit.agent.own_node import define

pytestmark = [*KERNEL, pytest.mark.matrix]
TABLET = "0627:0001"


@pytest.fixture
def tablets():
    add_storage("local")
    sh("modprobe xhci_pci; modprobe -r usbhid")
    wait_until(lambda: len(usb.find_usb_devices(TABLET)) == 2, 120, "two USB devices")
    return usb.find_usb_devices(TABLET)


@pytest.fixture
def vm():
    add_storage("local")
    define("owner")
    yield "owner"
    sh("virsh destroy owner || :; virsh undefine owner")


def test_the_controller_of_a_used_disk_and_the_nic_of_the_node_are_refused(vm, capsys):
    disk = Path(sh("pvs --noheadings --options pv_name --select vg_name=slipway")).name
    controller = next(x for x in Path(f"/sys/block/{disk}").resolve().parents if ":" in x.name)
    nic = Path("/sys/class/net/eth0/device").resolve().parent
    for device, reason in ((controller, f"the disk /dev/{disk}"), (nic, "the NIC eth0")):
        slipway(f"vm set {vm} --pci {device.name}", 1)
        assert f"the node uses {reason}" in capsys.readouterr().err
    listed = json.loads(slipway("mapping devices --json"))
    assert any("the IOMMU is off" in each["obstacle"] for each in listed)


def test_a_vm_gets_a_whole_disk_only_if_the_node_does_not_use_it(vm, capsys):
    used = sh("pvs --noheadings --options pv_name --select vg_name=slipway")
    ids = sorted(Path("/dev/disk/by-id").glob("nvme-QEMU*blank*"))
    slipway(f"vm disk attach {vm} {next(x for x in ids if str(x.resolve()) == used)}", 1)
    assert "the node uses this disk" in capsys.readouterr().err
    free = next(each for each in ids if each.name.endswith("blank11"))
    slipway(f"vm disk attach {vm} {free}")
    slipway(f"vm start {vm}")
    assert str(free) in sh(f"virsh qemu-monitor-command {vm} --hmp 'info block'")


def test_a_vm_gets_a_usb_device_by_port_and_then_both_with_the_same_ids(vm, tablets):
    def list_plugged():
        assert reconcile_usb() == []
        xml = sh(f"virsh dumpxml {vm}")
        return [x for x in tablets if f"<address bus='{x.bus}' device='{x.number}'/>" in xml]

    slipway(f"vm set {vm} --usb {tablets[1].port}")
    slipway(f"vm start {vm}")
    assert list_plugged() == tablets[1:]
    slipway(f"vm set {vm} --usb {TABLET} --usb {TABLET}")
    assert list_plugged() == tablets
    assert sh(f"virsh qemu-monitor-command {vm} --hmp 'info usb'").count("ua-slipway-usb") == 2
    slipway(f"vm set {vm} --usb none")
    assert list_plugged() == []


def test_a_confined_container_opens_its_devices_and_writes_to_a_directory(tablets):
    sh("modprobe tun; install -d -o 1234 -g 1234 /var/lib/libvirt/images/media")
    sh("apparmor_parser --replace /etc/apparmor.d/usr.bin.lxc-start /etc/apparmor.d/lxc-containers")
    grants = f"--device /dev/net/tun --device {tablets[0].port}:group=1000"
    grants += " --bind /var/lib/libvirt/images/media:/srv:user=1000:group=1000"
    slipway(f"container create granted --template tiny --disk 64M {grants} --start")
    script = f"exec 3<>/dev/net/tun 4<>{tablets[0].node}; test ! -e {tablets[1].node}; : >/srv/a"
    sh(f"lxc-attach --name granted --uid 1000 --gid 1000 -- /bin/sh -ec '{script}'")
    assert Path("/var/lib/libvirt/images/media/a").stat().st_uid == 1234
    slipway("container stop granted --force")
    slipway("container delete granted")
    sh("rm -r /var/lib/libvirt/images/media")
    sh("apparmor_parser --remove /etc/apparmor.d/usr.bin.lxc-start")
