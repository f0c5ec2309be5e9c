"""The netboot server's kits: which kind a group gets, and what happens to a kit over time."""

from __future__ import annotations

import datetime
import logging

import pytest

from agent.cluster.kit import ClusterKit
from agent.cluster.kit_tables import create_kit_tables
from image.serve.answers import AnswerRenderError
from image.serve.kit_choice import describe_kits
from image.serve.load_site import SiteError
from image.serve.page import overview
from image.serve.preview import preview_answer
from image.serve.site_check import find_site_problems
from tests.serve.simulated import identity, mac_of
from tests.unit.image.serve.site import site

NODES = {"node1": ("10.0.0.10",), "node2": ("10.0.0.11",), "node3": ("10.0.0.12",)}
RACK = """
[[groups]]
name = "rack"
match.mac = "*"
cluster = "lab"
nodes = {node1 = "10.0.0.10", node2 = "10.0.0.11", node3 = "10.0.0.12"}
"""
LARGER = RACK.replace("}", ', node4 = "10.0.0.13"}')
HA = "answer.cluster.ha = true\n"


def machine_table(number, keys):
    return f'[[machines]]\nname = "m{number}"\nmatch.mac = "{mac_of(number)}"\n{keys}\n'


def read_kit(answer):
    assert set(answer["cluster"]) == {"mode", "kit"} and answer["cluster"]["mode"] == "form"
    return ClusterKit.decode(answer["cluster"]["kit"])


def expire_kit(server):
    made = datetime.datetime.now(datetime.UTC) - datetime.timedelta(days=8)
    table = create_kit_tables("lab", NODES, made)["node1"]
    server.do(lambda db: db.execute("UPDATE kits SET answer = ? WHERE answer != ''", (table,)))


@pytest.mark.parametrize("keys", ["", HA, 'answer.cluster.ha = "{{ 1 == 1 }}"\n'])
def test_all_nodes_get_one_kit_also_after_a_restart(make, keys):
    first = read_kit(make(RACK + keys).install(1))
    assert (first.name, first.nodes, first.ha) == ("lab", NODES, bool(keys))
    server = make(RACK + keys)
    assert read_kit(server.install(2)) == read_kit(server.install(3)) == first


def test_an_answer_that_is_fetched_twice_has_the_same_kit_and_no_ca(make):
    server = make(RACK)
    decision = server.boot(1)
    first, again = server.answer(1, decision), server.answer(1, decision)
    assert read_kit(first) == read_kit(again)
    assert "PRIVATE KEY" not in "".join(server.store.reader.iterdump())


def test_the_kit_is_not_shown_and_is_deleted_once_all_are_ready(make, tmp_path, caplog):
    caplog.set_level(logging.DEBUG)
    server = make(RACK)
    answers = [server.install(number) for number in (1, 2, 3)]
    db, word = server.store.reader, answers[0]["cluster"]["kit"]
    preview, _ = preview_answer(server.loaded, tmp_path / "state.sqlite", mac_of(1))
    shown = [
        caplog.text,
        preview.shown,
        *(row[0] for row in db.execute("SELECT answer FROM served")),
    ]
    shown += [repr(overview.read_machine_rows(db)), repr(overview.history(db, server.machine(1)))]
    assert "the kit of lab lists all members" in caplog.text
    for answer in answers:
        server.report(answer, {"stage": "ready"})
    text = "".join([*shown, *db.iterdump()])
    assert word[-80:] not in text and read_kit(answers[0]).key not in text


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (RACK.replace('"10.0.0.12"', '""'), "the IP address of node3 is unknown"),
        (RACK.replace('"10.0.0.12"', '"2001:db8::3"'), "some nodes have an IPv4 address"),
        (RACK + "join-tokens = true\n", "the group sets join-tokens"),
        (RACK + 'answer.cluster.links = ["vmbr0", "vmbr1"]\n', "answer.cluster.links is set"),
        (RACK + machine_table(3, HA), "the machine m3 has its own answer.cluster"),
    ],
)
def test_a_group_that_needs_join_tokens_gets_them(make, caplog, text, reason):
    caplog.set_level(logging.INFO)
    server = make(text)
    assert [server.install(number)["cluster"]["mode"] for number in (1, 2)] == ["create", "join"]
    (sentence,) = describe_kits(server.loaded)
    assert f"uses join tokens, because {reason}" in sentence and sentence in caplog.text


@pytest.mark.parametrize("version", ["0.1.0", "0.2.0"])
def test_an_old_installer_gets_join_tokens(make, version):
    server = make(RACK + HA)
    table = server.answer(1, server.boot(1), said=identity(1) | {"iso": {"release": version}})
    assert (table["cluster"]["mode"], table["cluster"]["ha"]) == ("create", True)


def test_a_stored_kit_with_join_tokens_stays_in_use(make):
    make(RACK + "join-tokens = true\n").install(1)
    assert make(RACK).install(2)["cluster"]["mode"] == "join"


def test_lists_give_the_kit_several_links(make):
    nodes = 'nodes = {node1 = ["10.0.0.10", "10.1.0.1"], node2 = ["10.0.0.11", "10.1.0.2"]}\n'
    bridge = """{name = "b", ports = ["eno2"], cidr = "{{ address('10.1.0.0/24', 50) }}/24"}"""
    text = f"{RACK.partition('nodes')[0]}{nodes}answer.network.bridges = [{bridge}]\n"
    answer = make(text).install(1)
    assert read_kit(answer).nodes["node2"] == ("10.0.0.11", "10.1.0.2")
    assert answer["network"]["bridges"][0]["cidr"] == "10.1.0.1/24"


@pytest.mark.parametrize("value", ['"x"', '["10.0.0.12", "x"]', "3"])
def test_a_bad_address_is_one_error_with_its_line(tmp_path, value):
    with pytest.raises(SiteError, match="has 1 error") as raised:
        site(tmp_path, RACK.replace('"10.0.0.12"', value))
    assert "site.toml:24:" in raised.value.hint and "nodes.node3" in raised.value.hint


def test_lists_of_different_lengths_are_reported(make):
    server = make(RACK.replace('"10.0.0.12"', '["10.0.0.12", "10.1.0.3"]'))
    assert "have different links" in find_site_problems(server.loaded)[0].message
    with pytest.raises(AnswerRenderError, match="have different links"):
        server.install(1)


@pytest.mark.parametrize("mac", ["52:54:00:*", "52:*:A?", "52:54:00:00:01:[0-9]?"])
def test_validation_checks_a_group_that_matches_a_range_of_mac_addresses(make, mac):
    rack = RACK.replace('"*"', f'"{mac}"')
    assert find_site_problems(make(rack).loaded) == ()
    (problem,) = find_site_problems(make(rack.replace("10.0.0.11", "10.0.0.12")).loaded)
    assert problem.message == "node2 and node3 have the same address, 10.0.0.12"


def test_a_pool_gives_each_node_its_listed_address_in_any_boot_order(make):
    names = (machine_table(n, f'answer.global.fqdn = "node{n}.example.org"') for n in (1, 2, 3))
    server = make(RACK + "".join(names))
    assert find_site_problems(server.loaded) == ()
    for number in (3, 1, 2):
        assert server.install(number)["network"]["cidr"] == f"{NODES[f'node{number}'][0]}/16"


def test_a_node_with_another_address_than_its_kits_gets_no_answer(make):
    server = make(RACK + machine_table(1, 'answer.network.cidr = "10.0.0.77/16"'))
    (problem,) = find_site_problems(server.loaded)
    assert "lists 10.0.0.10 for node1, but the node has 10.0.0.77" in problem.message
    with pytest.raises(AnswerRenderError, match="lists 10.0.0.10 for node1"):
        server.install(1)


@pytest.mark.parametrize("changed", [LARGER, RACK + HA])
def test_an_unused_kit_follows_the_site_file(make, changed):
    server = make(RACK)
    answer = server.install(1)
    server.report(answer, {"event": "failure"})
    new = read_kit(make(changed).install(2))
    assert new.key != read_kit(answer).key
    assert (len(new.nodes), new.ha) == ((4, False) if changed == LARGER else (3, True))


def test_a_kit_in_use_stays_and_a_new_node_needs_a_token(make):
    first = read_kit(make(RACK).install(1))
    server = make(LARGER + HA)
    assert read_kit(server.install(2)) == read_kit(server.install(3)) == first
    with pytest.raises(AnswerRenderError, match="node4 was added to the cluster lab after its kit"):
        server.install(4)


def test_a_reinstalled_member_needs_a_token(make):
    server = make(RACK)
    server.report(server.install(1), {"stage": "ready"})
    server.press(server.machine(1), "retry")
    with pytest.raises(AnswerRenderError, match="node1 has had its part") as raised:
        server.install(1)
    assert "--replace" in raised.value.hint


def test_an_expired_kit_is_replaced_only_when_no_other_node_has_it(make):
    server = make(RACK)
    server.report(server.install(1), {"event": "success"})
    expire_kit(server)
    with pytest.raises(AnswerRenderError, match="has expired, and other nodes") as raised:
        server.install(2)
    assert "slipway token create --node node2" in raised.value.hint
    server.press(server.machine(1), "retry")
    new = read_kit(server.install(2))
    assert new == read_kit(server.install(1))
    assert new.expires > datetime.datetime.now().timestamp() + 6 * 86400
