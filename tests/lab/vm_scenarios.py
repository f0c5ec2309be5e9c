"""Tests of VMs, for an emulated node and for one in namespaces."""

from __future__ import annotations

from tests.lab.guests import LOGS
from tests.lab.host import Host

IMAGES = "/var/lib/libvirt/images"
DISK = f"{IMAGES}/base.qcow2"
MIB = 1 << 20


def test_snapshot_with_memory(host: Host) -> None:
    guests = host.guests
    guests.write("base", "first")
    guests.run("base", "marker=first")
    with host.timed("virtual machine: snapshot with memory"):
        guests.virsh("snapshot-create-as", "base", "alive", limit=300)
    guests.write("base", "second")
    guests.run("base", "marker=second")
    with host.timed("virtual machine: rollback with memory"):
        guests.virsh("snapshot-revert", "base", "alive", limit=300)
    assert guests.run("base", "echo $marker") == "first"
    assert guests.read("base") == "first"
    guests.virsh("snapshot-delete", "base", "alive")


def test_snapshot_without_memory(host: Host) -> None:
    guests = host.guests
    guests.write("base", "first")
    guests.virsh("destroy", "base")
    with host.timed("virtual machine: snapshot without memory"):
        guests.virsh("snapshot-create-as", "base", "asleep")
    guests.start("base")
    guests.write("base", "second")
    guests.virsh("snapshot-revert", "base", "asleep")
    assert guests.virsh("domstate", "base") == "shut off"
    guests.start("base")
    assert guests.read("base") == "first"
    guests.virsh("snapshot-delete", "base", "asleep")


def test_linked_and_full_clone(host: Host, other: list[str]) -> None:
    guests = host.guests
    guests.write("base", "template")
    guests.virsh("destroy", "base")
    other += ["linked", "full"]
    with host.timed("virtual machine: linked clone"):
        guests.create("linked", f"size=0.25,backing_store={DISK},backing_format=qcow2")
    clone = ["virt-clone", "--original", "base", "--name", "full", "--auto-clone", "--quiet"]
    with host.timed("virtual machine: full clone"):
        host.run(*clone, limit=300)
    host.run("virt-xml", "full", "--edit", "--serial", f"log.file={LOGS}/full.log")
    guests.start("full")
    for name in ("linked", "full"):
        assert guests.read(name) == "template"
        guests.write(name, name)
        assert guests.read(name) == name
    chain = host.run("qemu-img", "info", "-U", "--backing-chain", f"{IMAGES}/linked.qcow2")
    assert f"backing file: {DISK}" in chain
    assert "backing file" not in host.run("qemu-img", "info", "-U", f"{IMAGES}/full.qcow2")
    # A template is locked while one of its clones runs.
    guests.remove(["linked"])
    guests.start("base")
    assert guests.read("base") == "template"


def test_backup_and_restore(host: Host, other: list[str]) -> None:
    guests, place = host.guests, "/srv/backups"
    host.run("mkdir", "-p", place)
    guests.write("base", "saved")
    for _ in range(3):
        with host.timed("virtual machine: backup"):
            host.run("slipway", "backup", "run", "base", "--to", place, "--keep", "2", limit=300)
    times = host.run("ls", f"{place}/vm/base").split()
    assert len(times) == 2
    assert guests.virsh("domstate", "base") == "running"
    guests.write("base", "lost")
    other.append("back")
    with host.timed("virtual machine: restore"):
        host.run("slipway", "backup", "restore", "base", "--from", place, "--as", "back", limit=300)
    used = int(host.run("stat", "--format=%b", f"{IMAGES}/back-vda.qcow2")) * 512
    assert used < 32 * MIB
    host.run("virt-xml", "back", "--edit", "--serial", f"log.file={LOGS}/back.log")
    guests.start("back")
    assert guests.read("back") == "saved"
    assert guests.read("base") == "lost"


def test_ballooning(host: Host) -> None:
    before = free_kib(host)
    host.guests.virsh("setmem", "base", "96M", "--live")
    host.until(
        lambda: free_kib(host) < before - 16 * 1024 or None,
        60,
        "the guest to give memory back",
        where="base",
    )
    host.guests.virsh("setmem", "base", "128M", "--live")


def free_kib(host: Host) -> int:
    lines = host.guests.run("base", "cat /proc/meminfo").splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("MemFree:"))
