"""A NAT network on three members, with a container, a VM, HA and a reboot."""

from __future__ import annotations

import pytest

from agent.core.process import run
from image.tryout.wait import wait_until
from tests.cluster.guests import blank_host
from tests.cluster.members import define, domain, start_hosts, wait_for_ha, wait_for_owner

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

MAC, ADDRESS = "52:54:00:12:34:56", "10.10.0.10"
NIC = "<interface type='bridge'><source bridge='lab'/><model type='virtio'/></interface>"
SERVE = """import socket
with socket.create_server(("", 80)) as server:
    while True:
        connection, source = server.accept()
        connection.sendall(source[0].encode())
        connection.close()
"""
ASK = "import socket, sys; print(socket.create_connection(sys.argv[1:], 5).recv(99).decode())"


@pytest.fixture(scope="module")
def members(lab):
    made = [blank_host(lab, 1), lab.blank(2, guests=True), lab.blank(3, guests=True)]
    for node in made:
        # dnsmasq rejects a link into the directory of NetworkManager, which does not run here.
        (node.root / "etc/resolv.conf").unlink()
        (node.root / "etc/resolv.conf").touch()
        node.boot()
    lab.form(made, lab.kit(lab.nodes, ha=True))
    start_hosts(made)
    made[0].run(["systemctl", "enable", "--now", "lxc.service"])
    slipway(made[2], "network create lab --nat 10.10.0.1/24 --nodes node1,node2")
    for node in made[:2]:
        wait_for(lambda node=node: has_network(node), f"the network on {node.name}")
    return made


def slipway(node, line, *, check=True):
    return node.run(["slipway", *line.split()], check=check, timeout=600)


def refusal(node, line):
    result = slipway(node, line, check=False)
    assert result.status == 1, result
    return result.stderr


def wait_for(condition, what):
    return wait_until(lambda: condition() or None, 180, what, where="the cluster")


def has_network(node):
    return node.run(["systemctl", "is-active", "slipway-dhcp@lab"], check=False).status == 0


def ask(node, address, port, *enter):
    """Return the client's address as the server sees it."""
    return node.run([*enter, "python3", "-c", ASK, address, port], check=False).stdout.strip()


def test_a_container_gets_a_lease_nat_and_a_forwarded_port(members):
    first, _, third = members
    slipway(first, f"network reservation add lab {MAC} {ADDRESS}")
    slipway(first, f"network forward add lab 8080 {ADDRESS}:80")
    slipway(first, f"container create shop --template debian/13 --bridge lab --mac {MAC} --start")
    info = ["lxc-info", "--name", "shop", "--no-humanize"]
    wait_for(lambda: ADDRESS in first.run([*info, "--ips"]).stdout.split(), "the lease")
    inside = ["nsenter", "--net", "--target", first.run([*info, "--pid"]).stdout.strip()]
    first.run(["systemd-run", "--unit=shop-server", *inside, "python3", "-c", SERVE])
    third.run(["systemd-run", "python3", "-c", SERVE])
    node, outside = first.addresses[0], third.addresses[0]
    assert wait_for(lambda: ask(third, node, "8080"), "the forwarded port") == outside
    assert wait_for(lambda: ask(first, outside, "80", *inside), "NAT") == node
    first.run(["systemctl", "stop", "shop-server"])
    wait_for_owner(third, "shop", "node1")
    assert "lab is not a bridge" in refusal(first, "container migrate shop node3")
    assert "container shop on node1" in refusal(third, "network delete lab")
    slipway(first, "container stop shop --force")
    slipway(first, "container delete shop")


def test_a_vm_moves_only_to_nodes_with_its_network(members):
    first, second, third = members
    define(second, domain("web", NIC))
    second.run(["virsh", "start", "web"])
    wait_for_owner(third, "web", "node2")
    for line in ("migrate web node3", "ha add web"):
        assert "node3 lacks the network lab" in refusal(second, line)
    slipway(second, "migrate web node1")
    assert "vnet" in first.run(["ls", "/sys/class/net/lab/brif"]).stdout
    slipway(first, "ha group create pair node1=1 node2=1 --restricted")
    slipway(first, "ha add web --group pair")
    wait_for_ha(first, "web", "node1")
    wider = "ha group create pair node1=1 node2=1 node3=1 --restricted"
    assert "node3 lacks the network lab" in refusal(first, wider)
    assert "moves under HA" in slipway(first, "maintenance on node1 --dry-run").stdout
    slipway(first, "ha remove web")
    slipway(first, "ha add web --ignore-networks")
    wait_for_ha(first, "web", "node1")
    assert "moves to node2" in slipway(first, "maintenance on node1 --dry-run").stdout
    assert "node3 lacks the network lab" in refusal(first, "migrate web node3")
    assert "web on node1" in refusal(third, "network set lab --nodes node2")


def test_the_network_exists_before_guests_start_at_boot(members):
    second = members[1]
    define(second, domain("early", NIC))
    second.run(["virsh", "autostart", "early"])
    second.shut_down()
    # The namespace outlives the node.
    run(["ip", "-n", second.namespace, "link", "delete", "lab"])
    run(["ip", "netns", "exec", second.namespace, "nft", "flush", "ruleset"])
    second.boot()
    assert has_network(second)
    assert "slipway_networks" in second.run(["nft", "list", "tables"]).stdout

    def read_time(unit, event):
        argv = ["systemctl", "show", "--value", f"--property=ExecMain{event}TimestampMonotonic"]
        return int(second.run([*argv, unit]).stdout)

    assert 0 < read_time("slipway-networks", "Exit") <= read_time("libvirtd", "Start")
    wait_for(lambda: second.run(["ls", "/sys/class/net/lab/brif"]).stdout, "the VM to start")
