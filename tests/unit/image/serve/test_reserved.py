"""Addresses of a site that no machine gets from a pool."""

from __future__ import annotations

import sqlite3
from ipaddress import ip_network
from pathlib import Path

from image.serve import allocation
from image.serve.store import StateDatabase
from tests.unit.image.serve.server import Make
from tests.unit.image.serve.site import site

MORE = """
[variables]
ntp = "192.0.2.4"
mirror = "http://192.0.2.40:8080/debian"
[dhcp]
interface = "eth0"
mode = "full"
network = "192.0.2.0/24"
range = ["192.0.2.100", "192.0.2.199"]
router = "192.0.2.254"
dns = ["192.0.2.53"]
[[groups]]
name = "rack"
match.mac = "52:54:00:*"
cluster = "lab"
nodes = { node1 = "192.0.2.20" }
answer.network.dns = "192.0.2.54 192.0.2.55"
[[machines]]
name = "db"
match.serial = "1"
answer.network.cidr = "192.0.2.30/24"
"""
FULL = """
[dhcp]
interface = "eth0"
mode = "full"
network = "192.0.2.0/24"
range = ["192.0.2.100", "192.0.2.100"]
[[groups]]
name = "rack"
match.mac = "52:54:00:*"
answer.network.cidr = "{{ address('192.0.2.0/24', 1) }}/24"
answer.network.gateway = "192.0.2.254"
answer.network.dns = "192.0.2.53"
"""


def test_what_the_file_names_is_reserved(tmp_path: Path) -> None:
    found = site(tmp_path, MORE)
    leases = {f"192.0.2.{number}" for number in range(100, 200)}
    named = {f"192.0.2.{number}" for number in (0, 1, 4, 30, 40, 53, 54, 55, 254)}
    network = ip_network("192.0.2.0/24")
    assert {host for host in map(str, network) if host in found.reserved} == leases | named
    free = set(map(str, network.hosts())) - leases - named
    store = StateDatabase(tmp_path / "state.sqlite")

    def give(db: sqlite3.Connection) -> list[str]:
        pool = str(network)
        return [
            allocation.allocate_address(db, pool, x, 1, found.reserved) for x in range(len(free))
        ]

    assert sorted(store.change(give).result(30)) == sorted(free)
    store.close()


def test_250_machines_get_what_is_left_of_a_network(make: Make) -> None:
    server = make(FULL)
    given = [server.install(number)["network"]["cidr"] for number in range(250)]
    assert given == [f"192.0.2.{last}/24" for last in range(2, 254) if last not in (53, 100)]
