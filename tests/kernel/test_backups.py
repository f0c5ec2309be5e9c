"""A running VM is backed up while QEMU is confined by AppArmor, and runs as its own user."""

import re
from functools import cache
from pathlib import Path

import pytest

from tests.kernel import KERNEL
from tests.kernel.contents import Blocks
from tests.kernel.guests import DATA, Vms, find_disks
from tests.kernel.node import COMMON, SECRET, add_storage, sh, slipway, start_libvirt, start_node

pytestmark = [*KERNEL, pytest.mark.matrix]
PROFILES = "/etc/apparmor.d/usr.sbin.libvirtd /etc/apparmor.d/usr.lib.libvirt.virt-aa-helper"
CONFINED = """security_driver = "apparmor"
stdio_handler = "file"
cgroup_controllers = []
"""
# libvirtd hangs if it is asked to end just after its start.
STOP = "pid=$(cat /run/libvirtd.pid); kill -KILL $pid; timeout 120 tail --pid=$pid -f /dev/null"


@pytest.fixture(autouse=True)
def confined():
    start_node()
    sh(f"{STOP}; apparmor_parser --replace --write-cache {PROFILES}")
    start_libvirt(CONFINED)
    yield
    print(sh("dmesg | grep DENIED | tail; tail /var/log/libvirt/qemu/busy-* || :"))
    sh("virsh list --name | grep ^busy- | xargs -rn1 virsh destroy")
    sh(f"{STOP}; apparmor_parser --remove {PROFILES}")
    start_libvirt()


@cache
def add_repository():
    add_storage("nfs")
    SECRET.write_text("the password of this test")
    slipway(f"backup repository create vault storage:nfs/vault --password-file {SECRET}")


@pytest.mark.parametrize("storage", [*COMMON, "lvm"])
def test_a_second_backup_to_a_repository_on_nfs_reads_only_the_change(storage, capsys):
    add_storage(storage)
    add_repository()
    Vms().create(name := f"busy-{storage}", storage)
    slipway(f"vm start {name}")
    pid = int(Path(f"/run/libvirt/qemu/{name}.pid").read_text())
    assert sh(f"cat /proc/{pid}/attr/current").endswith("(enforce)")
    assert sh(f"ps -o user:20= -p {pid}") == "libvirt-qemu"
    slipway(f"backup run {name} --to vault")
    (alias,) = re.findall(r"Attached to: +(\S+)", monitor(name, "info block"))
    monitor(name, f'qemu-io -d {alias} "write -P 9 1M 1M"')
    capsys.readouterr()
    assert "read 4.0 MiB" in slipway(f"backup run {name} --to vault") + capsys.readouterr().err
    slipway(f"vm stop {name} --force")
    slipway(f"vm delete {name}")
    slipway(f"backup restore {name} --from vault --storage {storage}")
    Blocks().check(find_disks(name)[0], DATA | {1: 9})
    slipway(f"vm delete {name}")


def monitor(name, line):
    return sh(f"virsh qemu-monitor-command {name} --hmp '{line}'")
