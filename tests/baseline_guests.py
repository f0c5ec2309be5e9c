"""Probes the ports of real guests on the bridge br9, here and on the node's kernel."""

import os
import socket
from contextlib import ExitStack

from agent.core.process import run
from agent.network.baseline import enforcement
from tests import baseline_wire as frames
from tests.unit.agent.own_node import define

# The node is the member, and sees the frames at the far end of the bridge's uplink.
UPLINK = f"""ip link add uplink up type veth peer name far; ip link set far up
ip address add {frames.MEMBER4}/32 dev far"""
PROBES = {
    "own": frames.ORDINARY["ARP"],
    "claim": frames.CLAIMS["member's ARP"],
    "port": frames.CLAIMS["port 2229"],
    "20": frames.LISTED["VLAN 20"],
    "30": frames.UNLISTED["VLAN 30"],
}
PLAIN = "ip link add br9 up type bridge; ip link set uplink master br9"


def open_port(stack, name):
    # In Open vSwitch, the last frame would overtake others if it had a cached flow, or if another
    # CPU's handler got it.
    if "ovs-system" in dict(socket.if_nameindex()).values():
        run(["ovs-appctl", "revalidator/purge"], check=False)
    stack.callback(os.sched_setaffinity, 0, cpus := os.sched_getaffinity(0))
    os.sched_setaffinity(0, {min(cpus)})
    made = stack.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_RAW))
    made.bind((name, frames.ALL_PROTOCOLS))
    made.settimeout(30)
    return made


def find_port():
    return run(["virsh", "--quiet", "domiflist", "older"]).stdout.split()[0]


def receive():
    """A paused VM never reads, so the frames are counted at its port."""
    port = find_port()
    with ExitStack() as stack:
        ends = open_port(stack, "far"), open_port(stack, port)
        return frames.list_arrivals(*ends, {x: PROBES[x] for x in ("20", "30")})


def start():
    """Its firmware would keep an emulated CPU busy."""
    run(["virsh", "destroy", "older"], check=False)
    run(["virsh", "start", "--paused", "older"])


def check_older_vm(slipway, *, is_on_ovs):
    kind = "<virtualport type='openvswitch'/>" if is_on_ovs else ""
    define("older", f"<interface type='bridge'><source bridge='br9'/>{kind}</interface>")
    start()
    enforcement.reconcile_baseline()
    assert receive() == {"20", "30"}
    start()
    assert receive() == {"20", "30"}
    slipway("vm nic set older net0 --trunks 30")
    assert receive() == {"30"}
    start()
    assert receive() == {"30"}
    slipway("vm nic set older net0 --trunks none")
    assert not receive()
    start()
    assert not receive()
    # Only the port on Open vSwitch needs the hook.
    assert (enforcement.PORTS / str(socket.if_nametoindex(find_port()))).exists() == is_on_ovs
