"""The baseline on the node's kernel: single frames, and the ports of real guests."""

import os
import shutil
from contextlib import ExitStack
from dataclasses import replace

import pytest

from agent.network.baseline import enforcement
from tests import baseline_wire as frames
from tests.baseline_guests import PLAIN, PROBES, UPLINK, check_older_vm, open_port
from tests.firewall_wire import Station
from tests.kernel import KERNEL
from tests.kernel.node import OVS, sh, slipway, start_node

pytestmark = KERNEL
BRIDGES = {
    "plain": PLAIN,
    "aware": """ip link add br9 up type bridge vlan_filtering 1; ip link set uplink master br9
    bridge vlan add dev uplink vid 2-100""",
    "ovs": f"""{OVS} start --system-id=random </dev/null >/dev/console 2>&1
    ovs-vsctl add-br br9 -- add-port br9 uplink""",
}


def test_each_policy_passes_only_its_frames():
    with frames.guest_and_member() as (_, guest, member):
        frames.check_policies(guest, member)


def test_an_isolated_bridge_protects_only_the_node():
    with frames.guest_and_member() as (node, guest, member):
        frames.load(replace(frames.SITE, isolated_bridges=["eth0"]))
        ends = frames.open_end(guest), frames.open_end(member), frames.open_end(node)
        assert frames.list_arrivals(*ends[:2], frames.CLAIMS) == set(frames.CLAIMS)
        assert not frames.list_arrivals(ends[0], ends[2], frames.CLAIMS)


@pytest.fixture
def bridge(request):
    start_node()
    sh(f"modprobe tun; {UPLINK}\n{BRIDGES[request.param]}")
    yield request.param
    sh("lxc-stop --kill --name probe || :; virsh destroy older || :; virsh undefine older || :")
    if "probe" in sh("lxc-ls").split():
        slipway("container delete probe")
    sh(f"ovs-vsctl del-br br9; {OVS} stop" if request.param == "ovs" else "ip link delete br9")
    sh("ip link delete uplink")
    sh("for x in bridge netdev inet; do nft destroy table $x slipway_baseline; done")
    shutil.rmtree(enforcement.PORTS.parent, ignore_errors=True)


def probe():
    """Return the frames of the container that leave through the uplink."""
    with ExitStack() as stack:
        namespace = os.open(f"/proc/{sh('lxc-info -Hp -n probe')}/ns/net", os.O_RDONLY)
        stack.callback(os.close, namespace)
        sender = frames.open_end(Station(2, namespace, stack))
        return frames.list_arrivals(sender, open_port(stack, "far"), PROBES)


def on(*kinds):
    marked = [pytest.param(x, marks=() if x == "plain" else pytest.mark.matrix) for x in kinds]
    return pytest.mark.parametrize("bridge", marked, indirect=True)


@on(*BRIDGES)
def test_a_container_gets_only_what_its_nic_is_given(bridge):
    slipway("container create probe --template tiny --disk 64M --bridge br9 --start")
    assert {"claim", "port"} < probe()
    enforcement.reconcile_baseline()
    assert probe() == {"own"}
    slipway("container nic set probe net0 --trunks 10,20-29")
    assert probe() == {"own", "20"}
    sh("lxc-stop --kill --name probe")
    slipway("container start probe")
    assert probe() == {"own", "20"}
    slipway("container nic set probe net0 --trunks none --guard off")
    assert probe() == {"own", "claim", "port"}


@pytest.mark.matrix
@on("plain", "ovs")
def test_an_older_vm_stays_a_trunk_until_it_is_closed(bridge):
    check_older_vm(slipway, is_on_ovs=bridge == "ovs")
