"""Storages whose clients are libraries of QEMU and libvirt, with real servers: Ceph and GlusterFS.

The node is in namespaces; those that need a kernel's client are asked on installed nodes
(tests/lab/test_guest_storages.py).
"""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.core.process import run
from tests.cluster.storage_host import address, ceph, host
from tests.lab import storage_servers as servers
from tests.lab.conftest import built_iso, empty_folder, guest_initrd
from tests.lab.host import Host

__all__ = ["address", "ceph", "host", "built_iso", "guest_initrd"]

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


@pytest.mark.usefixtures("ceph")
def test_ceph(host: Host) -> None:
    # How much is free Ceph's manager would know, which this cluster does not have.
    host.guests.create("on-ceph", "pool=ceph,size=0.0625", "--check", "disk_size=off")
    host.guests.write("on-ceph", "far")
    assert host.guests.read("on-ceph") == "far"
    assert "<source protocol='rbd'" in host.guests.virsh("dumpxml", "on-ceph")
    host.guests.remove(["on-ceph"])
    assert host.guests.virsh("vol-list", "ceph") == ""


def test_vm_commands_on_ceph(host: Host, ceph: Path) -> None:
    """The VM has no operating system, so QEMU's monitor writes for it."""

    def vm(words: str) -> str:
        return host.run("slipway", "vm", *words.split(), limit=600)

    def rbd(*words: str) -> str:
        return run(["rbd", "--conf", ceph, "--pool", servers.SHARE, *words]).stdout

    def write(letter: str) -> None:
        for request in (f"write -P {ord(letter)} 0 4k", "flush"):
            line = f'qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend "{request}"'
            host.run("virsh", "qemu-monitor-command", "--hmp", "web", line)

    def read(name: str = "web") -> tuple[str, int]:
        data = rbd("export", "--no-progress", f"{name}-vda", "-")
        return data[0], len(data) >> 20

    host.run("sh", "-c", "printf a >/var/tmp/disk.raw; truncate --size=1M /var/tmp/disk.raw")
    vm("create web --image /var/tmp/disk.raw --storage ceph --disk 2M --memory 128M --no-kvm")
    assert read() == ("a", 2)
    vm("snapshot web one --memory")
    write("b")
    vm("disk resize web vda 3M")
    vm("snapshot web two")
    assert read() == ("b", 3)
    vm("rollback web one")
    assert (read(), host.run("virsh", "domstate", "web")) == (("a", 2), "running")
    vm("snapshot web one --remove")
    vm("snapshot web two --remove")
    vm("disk move web vda local")
    assert rbd("ls") == ""
    write("c")
    vm("disk move web vda ceph")
    vm("disk add web 1M")
    vm("clone web full")
    vm("stop web --force")
    vm("template web")
    vm("clone web linked --linked")
    assert read() == read("full") == read("linked") == ("c", 2)
    assert "parent: " in rbd("info", "linked-vda")
    refused = host.ssh.run(["slipway", "vm", "delete", "web"], check=False)
    assert "other guests depend on" in refused.stderr
    for name in ("linked", "full", "web"):
        vm(f"delete {name}")
    assert rbd("ls") == ""


def test_gluster(lab, host: Host, address: str) -> None:
    with servers.gluster(empty_folder("gluster"), address) as files:
        add = ("slipway", "storage", "create", "gluster", "brick")
        absent = lab.switch.address(250, 0)
        host.run(*add, "--server", absent, "--server", address, "--volume", servers.SHARE)
        image = f"gluster://{address}/{servers.SHARE}/on-brick.qcow2"
        host.run("qemu-img", "create", "-f", "qcow2", image, "64M")
        host.guests.virsh("pool-refresh", "brick")
        host.guests.create("on-brick", "vol=brick/on-brick.qcow2")
        host.guests.write("on-brick", "far")
        assert host.guests.read("on-brick") == "far"
        assert (files / "on-brick.qcow2").exists()
        host.guests.remove(["on-brick"])
        host.run("slipway", "storage", "delete", "brick")
