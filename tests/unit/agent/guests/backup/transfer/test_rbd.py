"""A VM on a real Ceph cluster is backed up, stopped and running, and restored to it."""

import pytest

from agent.core.process import run
from agent.guest_model.disks import list_disks
from agent.storages import registry
from agent.storages.connection import connect_storage
from agent.storages.model import Rbd
from tests.lab import storage_servers as servers
from tests.unit.agent.guests.backup.test_machines import IMAGES
from tests.unit.agent.guests.backup.test_vm_parts import read_vm
from tests.unit.agent.guests.backup.transfer.guests import (
    MIB,
    assert_restored,
    back_up,
    copy_disk,
    guest_io,
    make_disk,
    read_mib,
    restore,
)
from tests.unit.agent.own_node import define

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


def test_a_vm_on_ceph(node, vault, tmp_path, messages):
    with servers.ceph(tmp_path / "ceph", servers.LOOPBACK) as key:
        storage = Rbd(monitors=(servers.LOOPBACK,), pool=servers.SHARE, username=servers.ACCOUNT)
        registry.save("ceph", storage, key.strip())
        connect_storage("ceph", storage)
        define("web", make_disk("web", "vda", "raw", 32 * MIB, 0, 9, 31))
        expected = copy_disk(IMAGES / "web.vda", "raw", tmp_path / "expected")
        back_up("web")
        restore("web", "db", storage="ceph")
        assert [each.source.protocol for each in list_disks(read_vm("db"))] == ["rbd"]

        back_up("db")
        restore("db", "stopped")
        assert_restored("stopped", "vda", expected)

        run(["virsh", "start", "db", "--paused"])
        back_up("db")
        guest_io("db", request := "write -q -P 7 17M 1k")
        run(["qemu-io", "-f", "raw", "-c", request, expected])
        back_up("db")
        assert read_mib(messages) == 4
        run(["virsh", "destroy", "db"])
        restore("db", "running")
        assert_restored("running", "vda", expected)
