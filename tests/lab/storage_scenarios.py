"""Tests of storages, for an emulated node and for one in namespaces."""

from __future__ import annotations

from tests.lab.host import Host


def test_a_directory(host: Host) -> None:
    host.run("mkdir", "-p", "/srv/disks")
    host.run("slipway", "storage", "create", "directory", "disks", "--path", "/srv/disks")
    host.guests.create("on-disks", "pool=disks,size=0.25,format=qcow2")
    host.guests.write("on-disks", "near")
    assert host.guests.read("on-disks") == "near"
    refused = host.ssh.run(["slipway", "storage", "delete", "disks"], check=False)
    assert refused.status == 1 and "on-disks" in refused.stderr
    host.guests.remove(["on-disks"])
    host.run("slipway", "storage", "delete", "disks")
