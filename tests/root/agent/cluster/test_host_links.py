"""Cluster links with a /32 or /128 address, and links whose IPv4 lease is late."""

from __future__ import annotations

from ipaddress import ip_interface, ip_network

import pytest

from agent.cluster.network import firewall
from agent.cluster.network.links import resolve_link_addresses
from agent.core.errors import TransientError
from agent.core.process import run

PRINT_ROUTES = (
    "from agent.cluster.network.links import read_local_routes as read; print(*read()['eno1'])"
)


@pytest.mark.parametrize(
    ("address", "routes", "token", "expected"),
    [
        ("10.0.0.2/32", ["10.0.0.1/32", "10.0.0.0/8", "10.0.0.0/16"], True, "10.0.0.0/16"),
        ("2001:db8::2/128", ["2001:db8::2/128", "2001:db8::/64"], False, "2001:db8::/64"),
        ("192.0.2.2/32", ["198.51.100.0/24", "fe80::/64"], False, "192.0.2.2/32"),
        ("192.0.2.2/32", ["198.51.100.0/24"], True, "0.0.0.0/0"),
        ("2001:db8::2/128", [], True, "::/0"),
        ("192.0.2.2/24", ["192.0.0.0/8"], True, "192.0.2.0/24"),
    ],
)
def test_from_where_nodes_may_join(address, routes, token, expected):
    own = [address.partition("/")[0]]
    table = {"vmbr0": [ip_network(x) for x in routes], "eno2": [ip_network("192.0.2.0/25")]}
    allowed = firewall.find_join_networks(
        own, {"vmbr0": [ip_interface(address)]}, own, table, lambda: token
    )
    assert allowed == (ip_network(expected),)


def test_only_the_enrolment_port_is_opened_to_all():
    rules = firewall.render_rules(
        [ip_network("0.0.0.0/0")], [firewall.ClusterLink("192.0.2.2", ())]
    )
    members, _, networks = rules.partition("chain networks")
    assert "0.0.0.0/0" in networks and "0.0.0.0/0" not in members


def test_routes_are_read_from_the_kernel():
    script = """set -e
ip link add eno1 type veth peer name eno2
ip link set eno1 up
ip address add 10.0.0.2/32 dev eno1
ip route add 10.0.0.1 dev eno1
ip route add 10.0.0.0/16 via 10.0.0.1
ip route add default via 10.0.0.1
ip route add blackhole 203.0.113.0/24
python3 -c "$1"
"""
    shown = run(["unshare", "--net", "sh", "-c", script, "sh", PRINT_ROUTES]).stdout
    assert shown.split() == ["10.0.0.0/16", "10.0.0.1/32"]


def test_a_late_ipv4_lease_is_waited_for():
    early = [ip_interface("2001:db8::2/64")]
    assert resolve_link_addresses(["vmbr0"], {"vmbr0": early}) == ("2001:db8::2",)
    with pytest.raises(TransientError, match="no IPv4 address"):
        resolve_link_addresses(["vmbr0"], {"vmbr0": early}, ["vmbr0"])
    both = {"vmbr0": [*early, ip_interface("192.0.2.2/24")]}
    assert resolve_link_addresses(["vmbr0"], both, ["vmbr0"]) == ("192.0.2.2",)
