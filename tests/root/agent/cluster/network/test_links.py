"""From [cluster] links to addresses, on the running node."""

from __future__ import annotations

from ipaddress import ip_interface

import pytest

from agent.cluster.floating_ip import plan_set
from agent.cluster.network.links import read_local_addresses, resolve_link_addresses
from agent.core.errors import OperatorRequiredError, TransientError
from agent.core.process import run
from tests.unit.agent.own_node import own_network

ADDRESSES = {
    "vmbr0": [ip_interface("2001:db8::5/64"), ip_interface("192.0.2.5/24")],
    "eno2": [ip_interface("10.9.0.5/24"), ip_interface("10.9.0.6/24")],
    "eno3": [],
}


def test_each_kind_of_place() -> None:
    places = ["vmbr0", "10.9.0.6", "2001:db8::/64"]
    assert resolve_link_addresses(places, ADDRESSES) == ("192.0.2.5", "10.9.0.6", "2001:db8::5")


@pytest.mark.parametrize("place", ["eno3", "eno4", "192.0.2.9", "198.51.100.0/24"])
def test_an_address_that_is_not_there_may_come(place: str) -> None:
    with pytest.raises(TransientError, match=place):
        resolve_link_addresses([place], ADDRESSES)


def test_several_addresses_in_a_network_need_a_person() -> None:
    with pytest.raises(OperatorRequiredError, match="10.9.0.5, 10.9.0.6"):
        resolve_link_addresses(["10.9.0.0/24"], ADDRESSES)


def test_two_links_over_one_address() -> None:
    with pytest.raises(OperatorRequiredError, match="the same"):
        resolve_link_addresses(["vmbr0", "192.0.2.0/24"], ADDRESSES)


def test_addresses_at_which_others_reach_this_node() -> None:
    with own_network():
        for address in ("192.0.2.1/24", "169.254.0.1/16 scope link"):
            run(["ip", "address", "add", *address.split(), "dev", "lo"])
        run(["ip", "link", "set", "lo", "up"])
        assert read_local_addresses()["lo"][0] == ip_interface("192.0.2.1/24")
        assert not [
            each for each in read_local_addresses()["lo"] if each.is_link_local or each.is_loopback
        ]


@pytest.mark.parametrize("network", ["192.0.2.{}/24", "2001:db8::{}/64"])
def test_the_virtual_ip_is_neither_the_nodes_address_nor_a_source(network):
    own, peer, virtual = (ip_interface(network.format(number)) for number in (1, 2, 9))
    (create,) = plan_set(virtual, None)
    # IPaddr2 passes this parameter on.
    lifetime = "".join(x.replace("=", " ") for x in create.argv if x.startswith("preferred_lft="))
    lines = f"""link add eth0 up type veth peer eth1
    link set eth1 up
    address add {own} dev eth0 nodad
    address add {virtual} dev eth0 nodad {lifetime}
    route get {peer.ip}
    """
    with own_network():
        assert f" src {own.ip} " in run(["ip", "-batch", "-"], input=lines).stdout
        assert read_local_addresses()["eth0"] == (own, virtual)
