"""A cluster whose nodes have /32 addresses, as hosting providers prescribe; and no lxcbr0."""

from __future__ import annotations

import pytest

from image.tryout.wait import wait_until
from tests.cluster.laboratory import Laboratory, online
from tests.cluster.node import Node

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

ANYWHERE = "0.0.0.0/0"


def boot_with_host_addresses(lab: Laboratory, number: int) -> Node:
    """The first link has only the default route, the second a route that covers its address."""
    node = lab.machine(number)
    for link, route in enumerate(("default", "10.99.1.0/24")):
        node.run(["ip", "-4", "address", "flush", "dev", f"eth{link}"])
        node.run(["ip", "address", "add", f"{node.addresses[link]}/32", "dev", f"eth{link}"])
        node.run(["ip", "route", "add", route, "dev", f"eth{link}"])
    return node


def join_sources(member: Node) -> str:
    return member.run(["nft", "list", "chain", "inet", "slipway_cluster", "networks"]).stdout


def test_a_node_joins_and_the_port_closes_again(lab: Laboratory) -> None:
    first, second = (boot_with_host_addresses(lab, number) for number in (1, 2))
    lab.create(1)
    assert "10.99.1.0/24" in join_sources(first) and ANYWHERE not in join_sources(first)
    done = lab.join(second, lab.token(first, "--node", second.name))
    assert done.status == 0, done.stdout + done.stderr
    assert online(second) == {"node1", "node2"}
    for member in (first, second):
        rules = member.root / "etc/slipway/cluster.nft"
        wait_until(
            lambda path=rules: ANYWHERE not in path.read_text() or None,
            60,
            "the enrolment port to close",
            where=member.name,
        )


def test_lxcbr0_is_created_only_for_a_guest(lab: Laboratory) -> None:
    node = lab.nodes.get(1) or lab.machine(1)
    # lxc-net enables forwarding. These settings belong to the node's own network namespace.
    node.run(["mount", "--bind", "/proc/sys/net", "/proc/sys/net"])
    node.run(["mount", "-o", "remount,bind,rw", "/proc/sys/net"])
    # dnsmasq needs the directory of resolv.conf, and NetworkManager does not run here.
    node.run(["mkdir", "--parents", "/run/NetworkManager"])
    node.run(["systemctl", "restart", "lxc-net.service"])
    assert "lxcbr0" not in node.run(["ip", "address"]).stdout
    (node.root / "var/lib/lxc/old").mkdir(parents=True)
    (node.root / "var/lib/lxc/old/config").write_text("lxc.net.0.link = lxcbr0\n")
    node.run(["systemctl", "restart", "lxc-net.service"])
    assert "10.0.3.1/24" in node.run(["ip", "address", "show", "dev", "lxcbr0"]).stdout
