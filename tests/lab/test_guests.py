"""What people do with virtual machines, on a node with LVM and on one with ZFS."""

from __future__ import annotations

import json
import re

import pytest

from tests.lab import vm_scenarios
from tests.lab.host import Host
from tests.lab.vm_scenarios import DISK, IMAGES, MIB

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

# A volume as Cockpit asks for it: without an allocation.
COCKPITS_VOLUME = "<volume><name>{}</name><capacity unit='MiB'>512</capacity></volume>"


def test_a_disk_of_virt_install_is_thin(host: Host) -> None:
    source = host.guests.virsh("domblklist", "base").split()[-1]
    assert source == DISK
    image = json.loads(host.run("qemu-img", "info", "-U", "--output=json", DISK))
    assert image["virtual-size"] == 256 * MIB
    used = int(host.run("stat", "--format=%b", DISK)) * 512
    assert used < 32 * MIB
    kind = host.run("findmnt", "--noheadings", "--output=FSTYPE,SOURCE", IMAGES).split()
    assert kind == (
        ["zfs", "rpool/data/images"] if host.on_zfs else ["xfs", "/dev/mapper/slipway-images"]
    )
    if not host.on_zfs:
        assert host.run("lvs", "--noheadings", "-o", "segtype", "slipway/images") == "thin"


def test_hardware_virtualization_is_used(host: Host) -> None:
    assert "<domain type='kvm'" in host.guests.virsh("dumpxml", "base")


@pytest.mark.zfs
def test_volumes_of_zfs_are_sparse(host: Host, other: list[str]) -> None:
    host.ssh.run(
        ["virsh", "vol-create", "local-zfs", "/dev/stdin"], input=COCKPITS_VOLUME.format("cockpit")
    )
    other.append("zvol")
    host.guests.create("zvol", "pool=local-zfs,size=0.25")
    host.run("udevadm", "settle")
    columns = ("-r", "-H", "-p", "-t", "volume", "-o", "refreservation")
    assert set(host.run("zfs", "list", *columns, "rpool/data").split()) == {"0"}
    host.guests.write("zvol", "thin")
    assert host.guests.read("zvol") == "thin"
    host.guests.virsh("vol-delete", "--pool", "local-zfs", "cockpit")


@pytest.mark.zfs
def test_a_volume_of_zfs_goes_back_and_is_cloned(host: Host, other: list[str]) -> None:
    guests, volume = host.guests, "rpool/data/zvol"
    other += ["zvol", "zclone"]
    guests.create("zvol", "pool=local-zfs,size=0.25")
    guests.write("zvol", "first")
    guests.virsh("destroy", "zvol")
    host.run("zfs", "snapshot", f"{volume}@before")
    guests.start("zvol")
    guests.write("zvol", "second")
    guests.virsh("destroy", "zvol")
    host.run("zfs", "rollback", f"{volume}@before")
    host.run("zfs", "clone", f"{volume}@before", "rpool/data/zclone")
    guests.virsh("pool-refresh", "local-zfs")
    guests.start("zvol")
    guests.create("zclone", "vol=local-zfs/zclone")
    for name in ("zvol", "zclone"):
        assert guests.read(name) == "first"
    guests.write("zclone", "clone")
    assert guests.read("zvol") == "first"
    guests.remove(["zclone"])
    host.run("zfs", "destroy", f"{volume}@before")


test_snapshot_with_memory = vm_scenarios.test_snapshot_with_memory


test_snapshot_without_memory = vm_scenarios.test_snapshot_without_memory


test_linked_and_full_clone = vm_scenarios.test_linked_and_full_clone


test_backup_and_restore = vm_scenarios.test_backup_and_restore


test_ballooning = vm_scenarios.test_ballooning


def test_memory_that_guests_share(host: Host, other: list[str]) -> None:
    other.append("twin")
    host.guests.create("twin", "size=0.25")
    host.run("systemctl", "enable", "--now", "ksmtuned.service")
    # ksmtuned waits until memory is short; KSM itself is asked here.
    host.run("sh", "-c", "echo 1 >/sys/kernel/mm/ksm/run")
    host.until(
        lambda: int(host.run("cat", "/sys/kernel/mm/ksm/pages_sharing")) > 1000 or None,
        180,
        "pages that guests share",
        where="KSM",
    )
    assert host.run("systemctl", "is-active", "ksmtuned.service") == "active"
    host.run("systemctl", "disable", "--now", "ksmtuned.service")
    host.run("sh", "-c", "echo 2 >/sys/kernel/mm/ksm/run")


def test_a_processor_and_memory_of_one_numa_node(host: Host, other: list[str]) -> None:
    guests = host.guests
    other.append("bound")
    guests.create("bound", "size=0.25", "--numatune", "1,mode=strict")
    guests.virsh("vcpupin", "bound", "0", "1", "--live", "--config")
    process = host.run("cat", "/run/libvirt/qemu/bound.pid")
    threads = host.run("sh", "-c", f"grep -l CPU.0/KVM /proc/{process}/task/*/comm")
    allowed = host.run("grep", "Cpus_allowed_list", threads.replace("/comm", "/status"))
    assert allowed.split()[-1] == "1"
    maps = host.run("cat", f"/proc/{process}/numa_maps").splitlines()
    # The guest's memory is what the process has most of.
    largest = max(maps, key=lambda line: int((re.search(r"anon=(\d+)", line) or [0, 0])[1]))
    assert "bind:1 " in largest and " N1=" in largest and " N0=" not in largest
    guests.virsh("numatune", "base", "--nodeset", "0", "--mode", "strict", "--config")
    assert "nodeset='0'" in guests.virsh("dumpxml", "base", "--inactive")
