"""A node's network changes under NetworkManager, while its containers use it.

The tests are one sequence. A namespace is the switch, with an address in the VLANs 1, 20 and 30.
"""

import json
import os
import socket
import subprocess
import threading
import time
from contextlib import contextmanager, suppress
from functools import cache
from itertools import pairwise
from pathlib import Path

import pytest

from agent.core.process import run
from agent.core.wait import wait_until
from agent.network.node import trial
from agent.network.node.query import read_stored
from agent.node import config
from agent.node.ovs.query import PROFILES
from tests.kernel import KERNEL
from tests.kernel.node import OVS, SETTINGS, sh, slipway, start_node

pytestmark = [*KERNEL, pytest.mark.matrix]
SWITCH = """ip netns add switch
ip -n switch link add br0 address 52:54:00:00:00:01 up type bridge
ip -n switch address add 10.1.0.1/24 dev br0
for n in 1 2 3 4; do
    ip link add eth$n type veth peer name port$n netns switch
    ip -n switch link set port$n mtu 9000 master br0 up
done
for n in 20 30; do
    ip -n switch link add link br0 name vlan$n up type vlan id $n
    ip -n switch address add 10.$n.0.1/24 dev vlan$n
done
mkdir -p /run/dbus /run/NetworkManager/conf.d
printf '[keyfile]\\nunmanaged-devices=eth0,peer0,vmbr0\\n' >/run/NetworkManager/conf.d/tests.conf
"""


def network(*lines, status=0):
    return [slipway(f"node network {line}", status) for line in lines][-1]


def change(*lines):
    network(*lines, "apply --timeout 600", "confirm")


def find_namespace(guest):
    return f"/proc/{sh(f'lxc-info -Hp -n {guest}') if guest else os.getpid()}/ns/net"


def reaches(vlan, guest="", size=56):
    argv = ["nsenter", f"--net={find_namespace(guest)}", "ping", "-c1", "-w2", "-Mdo", f"-s{size}"]
    return run([*argv, f"10.{vlan}.0.1"], check=False).status == 0


def wait_for(*arguments, **options):
    wait_until(lambda: reaches(*arguments, **options), 90, f"a reply to {arguments}")


def start_guest(name, vlan, number):
    tag = f"--vlan {vlan}" if vlan > 1 else ""
    slipway(f"container create {name} --template tiny --disk 64M --bridge vmbr1 {tag} --start")
    for each in (1, 20, 30):
        sh(f"nsenter --net={find_namespace(name)} ip address add 10.{each}.0.{number}/24 dev eth0")
    wait_for(vlan, name)


def check_guests():
    for name, vlan in (("plain", 1), ("tagged", 20), ("filtered", 30)):
        wait_for(vlan, name)
        assert not reaches(1 if vlan > 1 else 20, name)


def open_socket(namespace):
    with open("/proc/thread-self/ns/net") as own, open(namespace) as other:
        os.setns(other, os.CLONE_NEWNET)
        made = socket.socket(type=socket.SOCK_DGRAM)
        os.setns(own, os.CLONE_NEWNET)
    return made


@contextmanager
def sending(guest, namespace, address):
    """Send numbered packets. Afterwards, the list has the length of each run of lost ones."""
    gaps, arrived, done = [], [-1], threading.Event()

    def send():
        number = 0
        while not done.wait(0.05):
            client.sendto(str(number).encode(), (address, 9000))
            number += 1
            with suppress(BlockingIOError):
                while True:
                    arrived.append(int(server.recv(16)))

    with open_socket(find_namespace(guest)) as client, open_socket(namespace) as server:
        server.bind(("", 9000))
        server.setblocking(False)
        thread = threading.Thread(target=send)
        thread.start()
        try:
            yield gaps
            seen = len(arrived)
            wait_until(lambda: len(arrived) > seen + 3, 60, "further packets")
        finally:
            done.set()
            thread.join()
    gaps += [b - a - 1 for a, b in pairwise(sorted(set(arrived))) if b > a + 1]


@cache
def start_manager():
    start_node()
    sh(SWITCH)
    config.PATH.write_text(f'management_interface = "vmbr1"\n{SETTINGS}')
    bus = sh("dbus-daemon --system --fork --nopidfile --print-pid")
    with open("/run/manager.log", "w") as log:
        manager = subprocess.Popen(["NetworkManager", "--debug"], stderr=log)
    wait_until(lambda: not run(["nmcli", "device"], check=False).status, 120, "NetworkManager")
    change("create vmbr1 --ports eth1 --address 10.1.0.2/24")
    return bus, manager


def stop_manager():
    bus, manager = start_manager()
    for name in {"plain", "tagged", "filtered"}.intersection(sh("lxc-ls").split()):
        slipway(f"container stop {name} --force")
        slipway(f"container delete {name}")
    manager.terminate()
    manager.wait()
    sh(f"kill {bus}; {OVS} stop; ip netns delete switch; rm {PROFILES}/*")
    config.PATH.write_text(SETTINGS)


@pytest.fixture(autouse=True)
def node(request):
    """The VM ends all fixtures after each test."""
    start_manager()
    yield
    print(sh("tail -n 40 /run/manager.log; ip -brief address; bridge -compressvlans vlan"))
    network("revert")
    if request.function is test_open_vswitch_takes_a_nic_and_returns_it:
        stop_manager()


def test_a_tag_works_on_a_plain_bridge():
    start_guest("plain", 1, 11)
    start_guest("tagged", 20, 12)
    assert not reaches(1, "tagged") and not reaches(20, "plain")
    assert "t20--" not in slipway("container show tagged")


def test_a_nic_becomes_a_bond_and_the_bridge_gains_a_vlan():
    with sending("plain", find_namespace(""), "10.1.0.2") as inside:
        with sending("plain", "/run/netns/switch", "10.1.0.1") as outside:
            lines = ("create bond0 --ports eth1,eth2", "create vmbr1.30 --address 10.30.0.2/24")
            change(*lines, "set vmbr1 --ports bond0")
    # The uplink is interrupted once, while its NIC moves.
    assert inside == [] and len(outside) <= 1
    wait_for(30)
    for down, up in ((1, 2), (2, 1)):
        sh(f"ip -n switch link set port{up} up; ip -n switch link set port{down} down")
        wait_for(20, "tagged")
    sh("ip -n switch link set port2 up")


def test_the_bridge_becomes_vlan_aware():
    change("set vmbr1 --vlan-aware --vlans 20-40")
    start_guest("filtered", 30, 13)
    check_guests()
    with sending("filtered", "/run/netns/switch", "10.30.0.1") as gaps:
        change("create vmbr1.20 --address 10.20.0.2/24")
    assert gaps == []
    wait_for(20)
    check_guests()
    network("set vmbr1 --no-vlan-aware")
    network("apply", status=1)


def test_jumbo_frames():
    network("set vmbr1 --mtu 9000", "apply --timeout 600", "revert")
    assert {sh(f"cat /sys/class/net/{x}/mtu") for x in ("vmbr1", "bond0", "eth1")} == {"1500"}
    change("set vmbr1.30 --mtu 9000")
    wait_for(30, size=8000)
    assert not reaches(20, size=8000)
    check_guests()


def test_an_interrupted_confirmation_is_finished():
    network("set vmbr1 --search example.org", "apply --timeout 600")
    trial._save(trial.read_trial(), is_confirmed=True, deadline=0)
    network("expire")
    assert "example.org" in read_stored().files["vmbr1.nmconnection"] and not trial.read_trial()


def test_guests_return_to_a_restarted_bridge():
    sh("nmcli connection down vmbr1; nmcli connection up vmbr1")
    wait_for(1)
    slipway("reconcile run ports")
    check_guests()


@pytest.mark.parametrize("by", ["slipway", "checkpoint"])
def test_a_change_that_cuts_the_node_off_is_reverted(by):
    before, stored = network("list --json"), read_stored()
    network("delete bond0", "set vmbr1 --ports none --address 10.9.0.2/24", "apply --timeout 5")
    assert not reaches(1)
    if by == "checkpoint":
        wait_for(1)
    wait_until(lambda: time.monotonic() > trial.read_trial().deadline, 10, "the deadline")
    network("expire")
    wait_for(1)
    wait_for(30)
    check_guests()
    assert network("revert", "list --json") == before
    assert read_stored() == stored


def test_open_vswitch_takes_a_nic_and_returns_it():
    sh(f"{OVS} start --system-id=random </dev/null >/dev/console 2>&1")
    change("delete vmbr1.20", "set eth3 --address 10.3.0.2/24")
    lines = ("create bond1 --ports eth3,eth4", "create vmbr2 --kind ovs-bridge --ports bond1")
    lines += ("delete eth3", "create backup --parent vmbr2 --vlan 20 --address 10.20.0.3/24")
    network(*lines, "apply --timeout 600")
    wait_for(20)
    assert not read_stored().ovs.bridges
    network("revert")
    assert not Path("/sys/class/net/vmbr2").exists() and "10.3.0.2" in sh("ip address show eth3")
    change(*lines)
    wait_for(20)
    assert json.loads(network("show bond1 --json"))["ports"] == ["eth3", "eth4"]
    change("delete backup", "delete vmbr2", "delete bond1")
    assert not reaches(20)
