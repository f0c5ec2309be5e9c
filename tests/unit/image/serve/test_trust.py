"""What a client must show to get an answer, what it may store, and when a kit is renewed."""

from __future__ import annotations

import datetime
from functools import partial

import pytest

from agent.cluster import kit
from agent.cluster.trust.token import JoinToken, TokenRecord
from image.serve import bmc_access, boot, machines, reports
from image.serve.answer_access import RequestDeniedError
from image.serve.answers import AnswerRenderError
from image.serve.facts import MachineFacts, parse_boot_query
from image.serve.report_parser import parse_report
from image.serve.tokens import InvalidTokenError
from tests.serve.simulated import identity, mac_of
from tests.unit.image.serve.samples import CLUSTER

ELSEWHERE = "192.0.2.66"
UUID = identity(1)["dmi"]["system"]["uuid"]
SWAPPED = "0000d051-0000-0040-8000-000000000001"


def without(number, *keys):
    said = identity(number)
    said["dmi"]["system"] = {k: v for k, v in said["dmi"]["system"].items() if k not in keys}
    return said


def history(server):
    return [row["text"] for row in server.store.reader.execute("SELECT text FROM events")]


def test_a_mac_address_alone_gets_no_tokens_and_disturbs_no_installation(make):
    server = make(CLUSTER.replace('node2 = ""', 'node2 = "10.0.0.11"'))
    server.install(1)
    for _ in range(boot.MAXIMUM_RESTARTS + 1):
        decision = server.boot(1, serial="", uuid="")
        assert (decision.boot, decision.answer_token.get_secret_value()) == ("disk", "")
    assert (server.machine(1).state, server.machine(1).reason) == ("installing", boot.MAC_ALONE)
    assert server.answer(1, server.boot(1, serial=""))["cluster"]["mode"] == "form"


@pytest.mark.parametrize("missing", [("serial",), ("uuid",), ("serial", "uuid")])
@pytest.mark.parametrize("retry", [False, True])
def test_an_answer_needs_the_recorded_numbers(make, missing, retry):
    server = make(CLUSTER)
    server.install(1)
    if retry:
        server.press(server.machine(1), "retry")
    with pytest.raises(RequestDeniedError, match="lacks the serial number or UUID"):
        server.answer(1, server.boot(1), said=without(1, *missing))


def test_an_invented_machine_cannot_take_over_an_approved_one(make):
    server = make()
    server.boot(1)
    said = without(2, "serial", "uuid")
    said["network_interfaces"].append({"link": "eno2", "mac": mac_of(1)})
    with pytest.raises(RequestDeniedError, match="lacks the serial number or UUID"):
        server.answer(2, server.boot(2, serial="", uuid=""), said=said)


@pytest.mark.parametrize("client", ["192.0.2.9", ELSEWHERE])
def test_the_ca_key_is_not_repeated(make, client):
    server = make(CLUSTER)
    server.install(1)
    with pytest.raises(RequestDeniedError, match=f"now requested from {client}"):
        server.answer(1, server.boot(1), client=client)
    server.press(server.machine(1), "retry")
    assert server.answer(1, server.boot(1), client=client)["cluster"]["authority"]


def with_disks(*serials):
    stick = {"name": "sdz", "bus": "usb", "serial": str(serials)}
    return identity(1) | {"disks": [stick, *({"name": x, "serial": x} for x in serials)]}


@pytest.mark.parametrize("reboots", [False, True])
@pytest.mark.parametrize("client", ["192.0.2.9", ELSEWHERE])
def test_only_the_server_with_the_same_disks_gets_an_answer_again(make, reboots, client):
    server = make()
    decision = server.boot(1)
    assert server.answer(1, decision, said=with_disks("A", "B"))
    decision = server.boot(1) if reboots else decision
    for guess in ((), ("A",), ("A", "B", "C")):
        with pytest.raises(RequestDeniedError, match="other disks"):
            server.answer(1, decision, said=with_disks(*guess), client=client)
    assert server.answer(1, decision, said=with_disks("B", "A"), client=client)
    assert any(client in text for text in history(server))
    server.press(server.machine(1), "retry")
    assert server.answer(1, server.boot(1), said=with_disks("C"), client=client)


def test_disks_without_identifiers_need_the_same_address(make):
    server = make()
    assert server.install(1) and server.install(1)
    with pytest.raises(RequestDeniedError, match=ELSEWHERE):
        server.answer(1, server.boot(1), client=ELSEWHERE)


@pytest.mark.parametrize("listed", [UUID, SWAPPED.upper()])
def test_both_byte_orders_are_one_uuid(make, listed):
    server = make(f'[[machines]]\nname = "a"\nmatch.uuid = "{listed}"\n', approve="listed")
    first = server.boot(1, serial="", uuid=SWAPPED)
    assert server.answer(1, first)
    again = server.boot(1, serial="", uuid=SWAPPED).machine
    assert (again.id, again.uuid, again.site_machine) == (first.machine.id, UUID, "a")


def test_a_bmc_goes_to_one_address_with_the_newest_answer(make):
    server = make()
    old, new = (server.install(1)["webhook"]["token"] for _ in range(2))
    machine = server.machine(1)
    for token in (old, new):
        server.do(partial(bmc_access.allow_fetching, machine=machine, bearer=token))
    assert server.do(lambda db: bmc_access.admit_request(db, new, "192.0.2.9")).uuid == UUID
    for token, client in ((old, "192.0.2.9"), (new, ELSEWHERE)):
        with pytest.raises(InvalidTokenError):
            server.do(partial(bmc_access.admit_request, bearer=token, client=client))


def test_a_placeholder_uuid_is_none_in_both_byte_orders():
    assert not parse_boot_query(
        {"mac": mac_of(1), "uuid": "00020003-0004-0005-0006-000700080009"}
    ).uuid


def test_passwords_in_urls_are_not_on_the_page(make):
    source = '{name = "own", kind = "simplestreams", url = "https://ada:Zq7secret@example.org/x"}'
    server = make(f"templates.sources = [{source}]\n")
    assert "Zq7secret" in str(server.install(1))
    assert "Zq7secret" not in "".join(server.store.reader.iterdump())


def test_an_answer_that_validate_rejects_is_not_served(make):
    server = make('cluster = {mode = "join", token = "truncated"}\n')
    with pytest.raises(AnswerRenderError, match="token"):
        server.install(1)


def test_an_unapproved_machine_stores_no_logs_and_little_history(make):
    server = make('[[machines]]\nname = "a"\nmatch.serial = "X"\n', approve="listed")
    decision = server.do(
        lambda db: boot.decide_boot(db, server.loaded, MachineFacts((mac_of(1),)), "")
    )
    token = decision.events_token.get_secret_value()
    with pytest.raises(RequestDeniedError, match="approved"):
        server.do(lambda db: reports.add_log(db, token, "installer", "text"))
    failures = [parse_report({"event": "failure", "log": "text"})] * 50
    server.do(lambda db: reports.apply_reports(db, token, failures))
    assert not server.store.reader.execute("SELECT 1 FROM logs").fetchall()
    assert len(history(server)) == machines.UNAPPROVED_EVENTS


def test_the_logs_of_all_machines_share_a_budget(make, monkeypatch):
    monkeypatch.setattr(reports, "ALL_LOGS_BYTES", 250)
    server = make()
    for number in range(1, 6):
        server.report(server.install(number), {"event": "failure", "log": "ü" * 50})
    assert [row[0] for row in server.store.reader.execute("SELECT machine FROM logs")] == [4, 5]


def expire_kit(server):
    """Replace the parts that are left with those of a kit that is eight days old."""
    made = datetime.datetime.now(datetime.UTC) - datetime.timedelta(days=8)
    old = kit.create_answer_cluster_sections("lab", ["node1", "node2"], {}, made)
    rows = [(part.table(), node) for node, part in old.items()]
    update = "UPDATE kits SET answer = ? WHERE node = ? AND answer != ''"
    server.do(lambda db: db.executemany(update, rows))


@pytest.mark.parametrize("order", [(1, 2), (2, 1)])
def test_an_expired_kit_without_a_cluster_is_renewed(make, order):
    server = make(CLUSTER)
    server.report(server.install(1), {"event": "failure"})
    expire_kit(server)
    server.press(server.machine(1), "retry")
    parts = {number: server.install(number)["cluster"] for number in order}
    token = JoinToken.decode(parts[2]["token"])
    assert token.expires > datetime.datetime.now().timestamp() + 6 * 86400
    assert [TokenRecord.parse(text) for text in parts[1]["tokens"]] == [token.record()]


@pytest.mark.parametrize("report", [{"stage": "ready"}, {"event": "success"}, {"event": "start"}])
def test_an_expired_kit_in_use_needs_a_token_of_a_member(make, report):
    server = make(CLUSTER)
    server.report(server.install(1), report)
    expire_kit(server)
    with pytest.raises(AnswerRenderError, match="have expired") as raised:
        server.install(2)
    assert "slipway token create --node node2" in raised.value.hint
    now = datetime.datetime.now(datetime.UTC)
    token = kit.create_answer_cluster_sections("lab", ["node1", "node2"], {}, now)[
        "node2"
    ].token.encode()
    table = f'[[machines]]\nname = "b"\nmatch.mac = "{mac_of(2)}"\nanswer.cluster.token = "{token}"'
    assert make(CLUSTER + table).install(2)["cluster"] == {"mode": "join", "token": token}
