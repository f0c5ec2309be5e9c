"""What needs a feature of the node's kernel that the host of the unit tests may lack."""

import os

import pytest

from agent.guest_model.lxc.model import container_dir
from tests.firewall_model import check_random_rules
from tests.firewall_wire import check_stateful_rules
from tests.kernel import KERNEL
from tests.kernel.node import OVS, add_storage, sh, slipway
from tests.unit.agent.own_node import define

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


@pytest.fixture
def ovs_bridges():
    add_storage("local")
    sh(f"{OVS} start --system-id=random </dev/null >/dev/console 2>&1")
    sh("modprobe tun; ovs-vsctl add-br ovs1 -- add-br ovs2")
    yield
    sh("virsh destroy limited || :; virsh undefine limited")
    sh(f"ovs-vsctl del-br ovs1 -- del-br ovs2; {OVS} stop")


@pytest.mark.matrix
def test_a_running_vm_keeps_its_rate_limit_on_open_vswitch(ovs_bridges):
    define("limited")
    slipway("vm nic add limited --bridge ovs1 --vlan 30 --rate 50")
    slipway("vm start limited")
    port = sh("virsh domiflist limited | grep -o 'vnet[0-9]*'")
    for options, bridge, tag in (
        ("--vlan 31", "ovs1", "31"),
        ("--bridge ovs1 --vlan 32", "ovs1", "32"),
        ("--bridge ovs2", "ovs2", "32"),
        ("--vlan 33", "ovs2", "33"),
    ):
        slipway(f"vm nic set limited net0 {options}")
        assert sh(f"ovs-vsctl port-to-br {port} -- get Port {port} tag").split() == [bridge, tag]
        assert sh(f"ovs-vsctl get Interface {port} ingress_policing_rate") == "50000", options
        assert sh(f"ovs-vsctl get Port {port} qos") != "[]", options
    slipway("vm nic set limited net0 --bridge vmbr0 --vlan 0")
    assert "rate 50Mbit" in sh(f"tc class show dev {port}")
    assert "rate 50Mbit" in sh(f"tc filter show dev {port} ingress")
    slipway("vm nic set limited net0 --bridge ovs1")
    assert sh(f"ovs-vsctl get Interface {port} ingress_policing_rate") == "50000"
