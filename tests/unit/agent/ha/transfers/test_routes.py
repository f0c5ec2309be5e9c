"""The settings of [transfers], the addresses that a member publishes, and the chosen route."""

import socket

import pytest
from pydantic import ValidationError

from agent.cluster.network import firewall
from agent.cluster.snapshot import ClusterSnapshot
from agent.ha.replication.plan import GuestDisks, plan_send
from agent.ha.transfers import query
from agent.ha.transfers.model import Route, TransfersConfig
from agent.ha.transfers.section import choose_addresses
from agent.ownership.keys import OwnershipClaim


def configure(**tables):
    return TransfersConfig.model_validate(tables)


@pytest.mark.parametrize(
    "table",
    [
        *({"network": x} for x in ("eth1", "192.0.2.1", "192.0.2.1/24", "fe80::%x y/64", "", 5)),
        *({"bandwidth-mib": x} for x in (0, -1, 1.5, "10M", True, 10**12)),
        {"bandwidth": 10},
    ],
)
def test_invalid_settings_are_rejected(table):
    with pytest.raises(ValidationError):
        configure(migration=table)


def test_a_member_needs_exactly_one_address_in_each_network():
    config = configure(
        migration={"network": "192.0.2.0/24"}, replication={"network": "2001:DB8::/64"}
    )
    local = {"192.0.2.1", "2001:db8::1", "198.51.100.1"}
    assert choose_addresses(config, local, ()) == (("192.0.2.1", "2001:db8::1"), [])
    assert choose_addresses(TransfersConfig(), local, ()) == ((), [])
    addresses, (several, none) = choose_addresses(config, {"192.0.2.1", "192.0.2.9"}, ())
    assert not addresses and "(192.0.2.1, 192.0.2.9)" in several and "no address" in none
    assert choose_addresses(config, {*local, "192.0.2.9"}, ["192.0.2.9"])[0][0] == "192.0.2.9"


def test_the_firewall_accepts_the_published_addresses():
    links = firewall.build_links({"node1": ["192.0.2.1"], "node2": ["192.0.2.2"]}, "node1")
    rules = firewall.render_rules((), links, ["192.0.2.2", "198.51.100.2"])
    assert "ip saddr { 192.0.2.1, 192.0.2.2, 198.51.100.2 } return" in rules


@pytest.mark.parametrize(
    ("own", "other", "address", "warning"),
    [
        ("127.0.0.9", "192.0.2.2 127.0.0.1", "127.0.0.1", ""),
        ("", "127.0.0.1", "", "node1 has no address"),
        ("127.0.0.9", "192.0.2.2", "", "node2 has no address"),
        ("127.0.0.9", "127.0.0.1 };drop", "", "node2 has no address"),
        ("127.0.0.9", "127.0.0.2", "", "node2 does not respond at 127.0.0.2"),
    ],
)
def test_the_first_link_replaces_an_unusable_network(monkeypatch, own, other, address, warning):
    config, warnings = configure(migration={"network": "127.0.0.0/8", "bandwidth-mib": 7}), []
    texts = {"transfers-node1": own, "transfers-node2": other}
    monkeypatch.setattr(query, "read_section", lambda *_: config)
    monkeypatch.setattr(query, "local_node_name", lambda: "node1")
    monkeypatch.setattr(query, "warn", warnings.append)
    monkeypatch.setattr(ClusterSnapshot, "texts", lambda _self: texts)
    with socket.create_server(("127.0.0.1", 0)) as server:
        monkeypatch.setattr(query.ports, "OPERATIONS", server.getsockname()[1])
        assert query.find_route("migration", "node2", ClusterSnapshot()) == Route(address, 7)
    assert query.find_route("replication", "node2", ClusterSnapshot()) == Route()
    assert [x.startswith(warning) for x in warnings] == [True] * bool(warning)


def test_replication_verifies_the_members_host_key_at_the_other_address():
    disks = GuestDisks("vm-web", OwnershipClaim("node1", ()), ("tank/web",))
    (send,) = plan_send(disks, "node2", Route("192.0.2.2", 50))
    assert set(send.argv) - set(plan_send(disks, "node2")[0].argv) == {
        "--sshoption=HostName=192.0.2.2",
        "--sshoption=HostKeyAlias=node2",
        "--source-bwlimit=50M",
    }
