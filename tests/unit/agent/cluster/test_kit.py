"""Kits: offline, complete, and nothing of one node's secrets at another."""

from __future__ import annotations

import datetime
import os
import stat
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.cluster import kit
from agent.cluster.trust import token
from agent.cluster.trust.authority import CertificateAuthority
from agent.core.errors import SlipwayError
from tests.places import TOP

NOW = datetime.datetime(2027, 1, 1, tzinfo=datetime.UTC)
NODES = ("node1", "node2", "node3")
ADDRESSES = {"node1": "192.0.2.1", "node2": "192.0.2.2", "node3": "2001:db8::3"}


def test_the_first_creates_and_the_others_join() -> None:
    made = kit.create_answer_cluster_sections("lab", NODES, ADDRESSES, NOW)
    tables = {node: tomllib.loads(part.table())["cluster"] for node, part in made.items()}
    assert [tables[node]["mode"] for node in NODES] == ["create", "join", "join"]
    first = tables["node1"]
    assert first["name"] == "lab"
    authority = CertificateAuthority.load(first["authority"])
    records = [token.TokenRecord.parse(text) for text in first["tokens"]]
    for node, record in zip(NODES[1:], records, strict=True):
        ticket = token.JoinToken.decode(tables[node]["token"])
        assert ticket.fingerprint == authority.fingerprint
        assert token.is_secret_accepted(record, ticket.secret, node, NOW.timestamp())
        assert not token.is_secret_accepted(record, ticket.secret, "node1", NOW.timestamp())
        assert ticket.secret not in made["node1"].table()


def test_a_node_looks_for_the_first_one_first_and_never_for_itself() -> None:
    made = kit.create_answer_cluster_sections("lab", NODES, ADDRESSES, NOW)["node2"]
    assert isinstance(made, kit.JoiningNodeClusterSection)
    assert made.token.members == ("192.0.2.1:2226", "[2001:db8::3]:2226")


def test_without_addresses_nodes_are_looked_for_by_name() -> None:
    made = kit.create_answer_cluster_sections("lab", NODES, {}, NOW)["node3"]
    assert isinstance(made, kit.JoiningNodeClusterSection)
    assert made.token.members == ("node1:2226", "node2:2226")


@pytest.mark.parametrize(
    ("nodes", "addresses"),
    [
        ((), {}),
        (("a", "a"), {}),
        (("Node_1",), {}),
        (("a", "b"), {"a": "192.0.2.1", "b": "192.0.2.1"}),
        (("a", "b"), {"a": "192.0.2.1", "b": "192.0.2.256"}),
    ],
)
def test_bad_names_and_addresses_are_refused(
    nodes: tuple[str, ...], addresses: dict[str, str]
) -> None:
    with pytest.raises(SlipwayError):
        kit.create_answer_cluster_sections("lab", nodes, addresses, NOW)


def test_files_are_for_the_owner_only(tmp_path: Path) -> None:
    folder = tmp_path / "kit"
    assert main(["kit", "lab", "--nodes", "a,b", "--output", str(folder)]) == 0
    assert sorted(path.name for path in folder.iterdir()) == ["a.toml", "b.toml"]
    assert {stat.S_IMODE(path.stat().st_mode) for path in folder.iterdir()} == {0o600}


@pytest.mark.parametrize("nodes", ["a,b", "c,b"])
def test_an_existing_kit_is_not_overwritten(nodes, tmp_path, capsys):
    assert main(["kit", "lab", "--nodes", "a,b", "--output", str(tmp_path)]) == 0
    before = {path: path.read_text() for path in tmp_path.iterdir()}
    assert main(["kit", "lab", "--nodes", nodes, "--output", str(tmp_path)]) == 1
    assert "is not overwritten" in capsys.readouterr().err
    assert {path: path.read_text() for path in tmp_path.iterdir()} == before


@pytest.mark.parametrize("options", [[], ["--ha"]])
def test_ha_is_set_in_the_first_table_only(options, tmp_path):
    assert main(["kit", "lab", "--nodes", "a,b", "--output", str(tmp_path), *options]) == 0
    first, second = (tomllib.loads((tmp_path / f"{x}.toml").read_text())["cluster"] for x in "ab")
    assert first.get("ha", False) == bool(options) and "ha" not in second


def test_a_kit_without_addresses_warns_that_it_needs_dns(capsys):
    assert main(["kit", "lab", "--nodes", "a,b"]) == 0
    assert "only if their DNS resolves a" in capsys.readouterr().err
    assert main(["kit", "lab", "--nodes", "a,b", "--addresses", "192.0.2.1,192.0.2.2"]) == 0
    assert "warning" not in capsys.readouterr().err


def test_with_addresses_every_node_gets_one_kit_that_lists_all_members(tmp_path, capsys):
    links = ["--addresses", "192.0.2.1,192.0.2.2", "--addresses", "2001:DB8::1,2001:db8::2"]
    assert main(["kit", "lab", "--nodes", "b,a", *links, "--ha", "--output", str(tmp_path)]) == 0
    (text,) = {(tmp_path / f"{node}.toml").read_text() for node in "ab"}
    table = tomllib.loads(text)["cluster"]
    assert set(table) == {"mode", "kit"} and table["mode"] == "form"
    made = kit.ClusterKit.decode(table["kit"])
    assert (made.name, made.ha) == ("lab", True)
    assert list(made.nodes.items()) == [
        ("b", ("192.0.2.1", "2001:db8::1")),
        ("a", ("192.0.2.2", "2001:db8::2")),
    ]
    printed = "".join(capsys.readouterr())
    assert "forms once 2 of 2 have booted" in printed and table["kit"] not in printed


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ([], "the IP address of a is unknown"),
        (["--addresses", "192.0.2.1,192.0.2.2", "--join-tokens"], "--join-tokens is given"),
        (["--addresses", "192.0.2.1,2001:db8::2"], "some nodes have an IPv4 address"),
    ],
)
def test_a_kit_with_join_tokens_says_why(options, reason, capsys):
    assert main(["kit", "lab", "--nodes", "a,b", *options]) == 0
    output, note = capsys.readouterr()
    assert 'mode = "create"' in output and 'mode = "join"' in output
    assert f"uses join tokens, because {reason}" in note


def test_a_kit_with_join_tokens_keeps_the_further_links(tmp_path):
    options = ["--join-tokens", "--addresses=::1,::2", "--addresses=::3,::4"]
    assert main(["kit", "lab", "--nodes", "a,b", *options, "--output", str(tmp_path)]) == 0
    tables = [tomllib.loads((tmp_path / f"{x}.toml").read_text())["cluster"] for x in "ab"]
    assert [table["links"] for table in tables] == [["::1", "::3"], ["::2", "::4"]]


def test_it_needs_no_root() -> None:
    def become_nobody() -> None:
        os.setgroups([])
        os.setgid(65534)
        os.setuid(65534)

    argv = [sys.executable, "-m", "agent", "kit", "lab", "--nodes", "a,b,c"]
    drop = become_nobody if os.geteuid() == 0 else None
    done = subprocess.run(argv, cwd=TOP, preexec_fn=drop, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert done.stdout.count("[cluster]") == 3


@pytest.mark.parametrize(
    "arguments",
    [
        ["kit", "a name", "--nodes", "a"],
        ["kit", "lab", "--nodes", "a", "--output", "/dev/null/kit"],
        ["kit", "lab", "--nodes", ",".join(f"n{number}" for number in range(40))],
        ["kit", "lab", "--nodes", "a,b", "--addresses", "192.0.2.1"],
        ["kit", "lab", "--nodes", "a,a"],
        ["kit", "lab", "--nodes", "a,b", "--addresses", "192.0.2.1,"],
        ["kit", "lab", "--nodes", "a", "--addresses", "192.0.2.1", "--addresses", "192.0.2.1"],
        ["kit", "lab", "--nodes", "a", "--join-tokens", "--addresses=::1", "--addresses=x"],
    ],
)
def test_bad_arguments_end_with_a_reason(
    arguments: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(arguments) == 1
    assert "slipway: " in capsys.readouterr().err


LINKS = {"node2": ("192.0.2.2", "2001:DB8::2"), "node1": ("192.0.2.1", "2001:db8::1")}


def test_a_kit_keeps_its_order_through_its_text_and_hides_its_key():
    made = kit.generate_cluster_kit("rack", LINKS, NOW, ha=True)
    word = made.encode()
    assert kit.ClusterKit.decode(f" {word[:70]}\r\n{word[70:]}\n") == made
    assert list(kit.ClusterKit.decode(word).nodes.items()) == [
        ("node2", ("192.0.2.2", "2001:db8::2")),
        ("node1", ("192.0.2.1", "2001:db8::1")),
    ]
    assert made.expires == (NOW + kit.LIFETIME).timestamp()
    assert made.key not in repr(made)
    other = kit.generate_cluster_kit("rack", LINKS, NOW)
    assert other.key != made.key and other.id != made.id


@pytest.mark.parametrize(
    ("name", "nodes", "message"),
    [
        ("rack\n}", LINKS, "not the name of a cluster"),
        ("rack", {}, "names of its nodes"),
        ("rack", {"Node 1": ["192.0.2.1"]}, "not the name of a node"),
        ("rack", {"a": ["node1"]}, "does not appear to be"),
        ("rack", {"a": ["fe80::1%eth0\n}"]}, "has a zone"),
        ("rack", {"a": ["192.0.2.1"], "b": ["192.0.2.1"]}, "a and b have the same address"),
        ("rack", {"a": ["192.0.2.1"], "b": ["2001:db8::1"]}, "different links"),
        ("rack", {"a": ["192.0.2.1"], "b": ["192.0.2.2", "192.0.2.3"]}, "different links"),
        ("rack", {f"n{n}": [f"192.0.2.{n}"] for n in range(1, 35)}, "at most 33"),
    ],
)
def test_an_invalid_membership_is_rejected_when_created_and_when_read(name, nodes, message):
    with pytest.raises(SlipwayError, match=message):
        kit.generate_cluster_kit(name, nodes, NOW)
    fields = kit.generate_cluster_kit("rack", LINKS, NOW).model_dump() | {
        "name": name,
        "nodes": nodes,
    }
    with pytest.raises(SlipwayError, match=message):
        kit.ClusterKit.decode(kit.ClusterKit(**fields).encode())


def test_the_command_names_a_repeated_node(capsys):
    assert main(["kit", "rack", "--nodes", "a,b,b"]) == 1
    assert "--nodes lists b more than once" in capsys.readouterr().err


@pytest.mark.parametrize("length", [0, 100, -3])
def test_a_truncated_kit_is_rejected_without_showing_its_key(length):
    with pytest.raises(SlipwayError, match="kit is damaged") as raised:
        kit.ClusterKit.decode(kit.generate_cluster_kit("rack", LINKS, NOW).encode()[:length])
    assert raised.value.__suppress_context__
