"""The address at which others reach this node."""

from __future__ import annotations

import pytest

from agent.cluster.network.links import read_local_addresses
from agent.core.process import run
from agent.node import address as module
from tests.unit.agent.own_node import own_network


@pytest.mark.parametrize(
    ("given", "address"),
    [
        ((), ""),
        (("2001:db8::10/64 nodad", "192.0.2.10/24"), "192.0.2.10"),
        (("fe80::1/64 nodad", "2001:db8::10/64 nodad"), "2001:db8::10"),
        (("fe80::1/64 nodad", "fec0::10/64 nodad"), "fec0::10"),
        # The link is down: that no other host has the first one is not known.
        (("2001:db8::1/64", "2001:db8::2/64 nodad preferred_lft 0 valid_lft 900"), ""),
    ],
)
def test_address(given: tuple[str, ...], address: str) -> None:
    with own_network():
        run(["ip", "link", "add", "vmbr0", "type", "bridge"])
        for each in given:
            run(["ip", "address", "add", *each.split(), "dev", "vmbr0"])
        assert module.read_interface_address("vmbr0") == address
        assert (address in map(str, (x.ip for x in read_local_addresses()["vmbr0"]))) is bool(
            address
        )


def test_links_without_an_address() -> None:
    assert module.read_interface_address("lo") == ""
    assert module.read_interface_address("no-such-link") == ""


@pytest.mark.parametrize(
    ("address", "url"),
    [
        ("", ""),
        ("192.0.2.10", "https://192.0.2.10:9090"),
        ("2001:db8::10", "https://[2001:db8::10]:9090"),
    ],
)
def test_web_url(address: str, url: str) -> None:
    assert module.web_url(address) == url
