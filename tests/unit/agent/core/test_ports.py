"""Ports have one list; the page for people names the same ones, and the same firewall."""

from __future__ import annotations

import re

from agent.cluster.network import firewall
from agent.core import ports
from tests.places import TOP

PAGE = (TOP / "docs/network.md").read_text()


def test_the_page_lists_what_the_firewall_closes() -> None:
    section = PAGE.partition("\nBetween members of a ")[2].partition(
        "\nA node makes these outgoing"
    )[0]
    told = re.findall(r"^\| (UDP|TCP) ([0-9–]+) \|", section, re.MULTILINE)
    closed = {("TCP", str(each)) for each in firewall.TCP} | {("UDP", ports.COROSYNC)}
    closed |= {("TCP", str(each)) for each in ports.RESERVED["tcp", "the previous release"]}
    # chrony restricts this port to members.
    restricted = closed | {("UDP", str(ports.NTP))}
    # Each mirror has its own table.
    restricted |= {("TCP", each) for each in ports.RESERVED["tcp", "DRBD"]}
    assert {(kind, numbers.replace("–", "-")) for kind, numbers in told} == restricted


def test_the_page_has_the_other_ports() -> None:
    for port in (ports.API, ports.WEB, ports.QNETD):
        assert f"| TCP {port} |" in PAGE


def test_an_address_in_a_url() -> None:
    assert ports.format_endpoint("node1.example.org") == "node1.example.org:2226"
    assert ports.format_endpoint("2001:db8::1", ports.WEB) == "[2001:db8::1]:9090"
