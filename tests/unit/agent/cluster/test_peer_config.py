"""What a node keeps about the other members: /etc/hosts and the firewall."""

from __future__ import annotations

from ipaddress import ip_interface, ip_network
from pathlib import Path

from hypothesis import given
from hypothesis import strategies as st

from agent.cluster.network import firewall, hosts
from agent.cluster.pacemaker.corosync_conf import CorosyncConf, CorosyncNode

OWN = "127.0.0.1 localhost\n192.0.2.1 node1.example.com node1\n"
NAMES = ("node1", "node2", "node3")
MEMBERS = {"node1": ("192.0.2.1",), "node2": ("192.0.2.2", "10.9.0.2"), "node3": ("2001:db8::3",)}


def configured(*names: str) -> CorosyncConf:
    nodes = (CorosyncNode(name=name, nodeid=n, addrs=()) for n, name in enumerate(names, 1))
    return CorosyncConf(cluster_name="lab", nodes=tuple(nodes))


def test_the_others_have_a_line_each() -> None:
    made = hosts.replace_member_block(OWN, MEMBERS, "node1")
    assert made.startswith(OWN)
    assert made.splitlines()[2:] == [
        hosts.BEGIN,
        "192.0.2.2 node2",
        "127.0.0.1 node2.tunnel",
        "2001:db8::3 node3",
        "127.0.0.1 node3.tunnel",
        hosts.END,
    ]


def test_who_is_removed_disappears_and_the_rest_stays() -> None:
    full = hosts.replace_member_block(OWN + "192.0.2.99 printer\n", MEMBERS, "node1")
    assert full.endswith("\n")
    less = hosts.replace_member_block(full, {"node1": ("192.0.2.1",)}, "node1")
    assert less == OWN + "192.0.2.99 printer\n"


LINE = st.text(alphabet="abc 0123456789.#", max_size=20)


@given(st.lists(LINE), st.dictionaries(st.sampled_from(["a", "b", "c"]), st.just(("192.0.2.9",))))
def test_repeating_changes_nothing(lines: list[str], members: dict[str, tuple[str]]) -> None:
    once = hosts.replace_member_block("".join(line + "\n" for line in lines), members, "a")
    assert hosts.replace_member_block(once, members, "a") == once
    assert [line for line in once.splitlines() if line in lines] == lines


def test_the_file_is_written_when_it_changes(tmp_path: Path) -> None:
    path = tmp_path / "hosts"
    path.write_text(OWN)
    assert hosts.update_hosts_file(MEMBERS, "node1", path)
    assert not hosts.update_hosts_file(MEMBERS, "node1", path)


def test_the_networks_of_the_links_and_members_behind_routers() -> None:
    addresses = {
        "vmbr0": [ip_interface("192.0.2.1/24")],
        "eno9": [ip_interface("198.51.100.1/24")],
    }
    everyone = ["192.0.2.1", "192.0.2.2", "203.0.113.7", "2001:db8::3"]
    allowed = firewall.find_join_networks(["192.0.2.1"], addresses, everyone)
    assert allowed == (
        ip_network("192.0.2.0/24"),
        ip_network("203.0.113.7/32"),
        ip_network("2001:db8::3/128"),
    )


def test_the_rules_touch_no_other_table(tmp_path: Path) -> None:
    path = tmp_path / "cluster.nft"
    allowed = (ip_network("192.0.2.0/24"), ip_network("2001:db8::/64"))
    assert firewall.write_rules(allowed, path)
    assert not firewall.write_rules(allowed, path)
    text = path.read_text()
    assert "flush ruleset" not in text
    tables = [line.split()[-2:] for line in text.splitlines() if "table" in line]
    assert all("slipway_cluster" in words for words in tables)
    assert "ip saddr { 192.0.2.0/24 } return" in text
    assert "ip6 saddr { 2001:db8::/64 } return" in text


def test_guests_in_a_links_network_reach_no_port_of_members() -> None:
    known = {
        "node1": ["192.0.2.1", "2001:db8::1"],
        "node2": ["192.0.2.2", "2001:db8::2"],
        "node3": ["192.0.2.3"],
    }
    network = (ip_network("192.0.2.0/24"),)
    lines = [
        line.strip()
        for line in firewall.render_rules(
            network, firewall.build_links(known, "node1")
        ).splitlines()
    ]
    members, networks = lines.index("chain members {"), lines.index("chain networks {")
    assert lines[members + 1] == "ip saddr { 192.0.2.1, 192.0.2.2, 192.0.2.3 } return"
    assert lines[members + 2] == "ip6 saddr { 2001:db8::1, 2001:db8::2 } return"
    assert lines[members + 3] == "drop"
    assert lines[networks + 1] == "ip saddr { 192.0.2.0/24 } return"
    (open_to_networks,) = [line for line in lines if line.endswith("jump networks")]
    assert open_to_networks == "tcp dport 2226 jump networks"
    assert "fib saddr type local ip daddr { 192.0.2.2, 192.0.2.3 } tcp" in "".join(lines)
    # The keys for replication are limited to the members' addresses.
    assert "ip6 daddr { 2001:db8::2 } tcp dport { 22," in "".join(lines)
    assert "snat to 2001:db8::1" in "".join(lines)


def test_without_ipv6_there_is_no_empty_set() -> None:
    assert "ip6 " not in firewall.render_rules((ip_network("192.0.2.0/24"),))


def test_members_that_an_earlier_version_has_written_are_found() -> None:
    begin, end = "# Members of the cluster, kept by slipway", "# End of the cluster's members"
    assert hosts.replace_member_block(f"{OWN}{begin}\n192.0.2.2 node2\n{end}\n", {}, "node1") == OWN


def test_own_lines_survive_a_lost_end_marker_and_a_foreign_encoding(tmp_path: Path) -> None:
    path, added = tmp_path / "hosts", b"192.0.2.77 nas # caf\xe9\n"
    block = hosts.replace_member_block("", MEMBERS, "node1").encode()
    path.write_bytes(OWN.encode() + block.replace(f"{hosts.END}\n".encode(), b"") + added)
    assert hosts.update_hosts_file(MEMBERS, "node1", path)
    assert path.read_bytes() == OWN.encode() + added + block
