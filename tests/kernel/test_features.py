"""What needs a feature of the node's kernel that the host of the unit tests may lack."""

import os

import pytest

from agent.definitions.lxc.model import container_dir
from tests.firewall_model import check_random_rules
from tests.firewall_wire import check_stateful_rules
from tests.kernel import KERNEL
from tests.kernel.node import add_storage, sh, slipway

pytestmark = KERNEL


def test_stateful_rules():
    check_stateful_rules()


@pytest.mark.matrix
def test_random_stateful_rules():
    for seed in range(3):
        check_random_rules(seed, stateful=True)


def test_an_image_grows_while_its_container_runs():
    add_storage("nfs")
    assert "name='nolock'" in sh("virsh pool-dumpxml nfs")
    assert "local_lock=none" in sh("findmnt -t nfs4 -o OPTIONS")
    slipway("container create growing --template tiny --disk 64M --storage nfs --start")
    slipway("container disk resize growing rootfs 200M")
    found = os.statvfs(container_dir("growing") / "rootfs")
    assert found.f_blocks * found.f_frsize > 150 << 20
    slipway("container stop growing --force")
    slipway("container delete growing")
