"""Boot decisions and answers, against a real state file."""

from __future__ import annotations

import json
import re
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from agent.core.errors import SlipwayError
from image.serve import answer_access, boot, machines, tokens
from image.serve.answer_access import ApprovalPendingError, RequestDeniedError
from image.serve.answers import AnswerRenderError
from image.serve.facts import MachineFacts, parse_installer_host_facts
from image.serve.match import AmbiguousMatchError
from image.serve.page import buttons, overview
from image.serve.preview import preview_answer
from image.serve.states import TransitionRefusedError
from image.serve.tokens import InvalidTokenError
from tests.serve.process import ANSWER
from tests.serve.simulated import event, identity
from tests.unit.image.serve.samples import CLUSTER
from tests.unit.image.serve.server import HOOK, Make, Server

LISTED = '[[machines]]\nname = "db"\nmatch.serial = "SIM00001"\nanswer.global.fqdn = "db.lan"\n'


def test_counters_and_addresses_differ_and_stay(make: Make) -> None:
    server = make()
    first, second = server.install(1), server.install(2)
    assert first["global"]["fqdn"] == "node1.example.org"
    assert second["global"]["fqdn"] == "node2.example.org"
    assert {first["network"]["cidr"], second["network"]["cidr"]} == {"10.0.0.10/16", "10.0.0.11/16"}
    decision = server.boot(2)
    server.press(decision.machine, "retry")
    again = server.install(2)
    assert again["global"]["fqdn"] == second["global"]["fqdn"]
    assert again["network"]["cidr"] == second["network"]["cidr"]


def test_an_answer_that_fails_gives_nothing_away(make: Make) -> None:
    server = make('[[machines]]\nname="m"\nmatch.serial="SIM00001"\nanswer.wipe="{{ nothing }}"\n')
    with pytest.raises(AnswerRenderError, match=r"site.toml:\d+:1: .*'nothing' is undefined"):
        server.install(1)
    assert server.install(2)["global"]["fqdn"] == "node1.example.org"


def test_an_answer_that_is_not_valid_is_not_served(make: Make) -> None:
    server = make('[[machines]]\nname="m"\nmatch.mac="*"\nanswer.wipe="{{ 1 }}"\n')
    with pytest.raises(AnswerRenderError) as raised:
        server.install(1)
    assert 'wipe: "1" is given' in str(raised.value)


def test_templates_are_in_a_sandbox(make: Make) -> None:
    text = "{{ counter.__globals__ }}"
    server = make(f'[[machines]]\nname="m"\nmatch.mac="*"\nanswer.global.mailto="{text}"\n')
    with pytest.raises(AnswerRenderError, match="unsafe|undefined"):
        server.install(1)


def test_addresses_of_the_site_file_are_not_given_to_others(make: Make) -> None:
    text = '[[machines]]\nname="m"\nmatch.serial="none"\nanswer.network.cidr="10.0.0.10/16"\n'
    assert make(text).install(1)["network"]["cidr"] == "10.0.0.11/16"


def test_one_address_for_two_machines(make: Make) -> None:
    server = make('[[groups]]\nname="g"\nmatch.mac="*"\nanswer.network.cidr="10.0.0.7/16"\n')
    server.install(1)
    with pytest.raises(AnswerRenderError, match="10.0.0.7 was given to node1.example.org already"):
        server.install(2)


def test_numbers_and_truth_values_of_templates(make: Make) -> None:
    more = """
    [[machines]]
    name = "m"
    match.mac = "*"
    variables = {size = 4, off = false}
    answer.disk-setup.lvm.swapsize = "{{ size }}"
    answer.global.reboot-on-error = "{{ not off }}"
    answer.global.mailto = "{{ size }}@example.org"
    answer.users = [{name = "ann", password = "{{ 12345678 }}"}]
    answer.network.cidr = "{{ address('10.1.0.0/16') }}/16"
    """
    answer = make(more).install(1)
    assert answer["disk-setup"]["lvm"]["swapsize"] == 4
    assert answer["global"]["reboot-on-error"] is True
    assert answer["global"]["mailto"] == "4@example.org"
    assert answer["users"] == [{"name": "ann", "password": "12345678"}]
    assert answer["network"]["cidr"] == "10.1.0.1/16"
    pool = 'answer.disk-setup = {filesystem = "zfs", zfs = {raid = "raid0", ashift = "{{ 13 }}"}}'
    answer = make(f'[[machines]]\nname = "pool"\nmatch.mac = "*"\n{pool}\n').install(2)
    assert answer["disk-setup"]["zfs"]["ashift"] == 13


def test_two_machines_with_one_name(make: Make) -> None:
    server = make('[[groups]]\nname="g"\nmatch.mac="*"\nanswer.global.fqdn="same.lan"\n')
    server.install(1)
    with pytest.raises(AnswerRenderError, match="same.lan was given to another machine"):
        server.install(2)


def test_only_listed_machines_install(make: Make) -> None:
    server = make(LISTED, approve="listed")
    assert server.boot(1).boot == "install"
    assert server.boot(2).boot == "hold"
    assert server.install(1)["global"]["fqdn"] == "db.lan"
    # GRUB and old firmware tell no serial number: the installer has to.
    unknown = server.boot(3, serial="")
    assert unknown.boot == "install"
    with pytest.raises(ApprovalPendingError):
        server.answer(3, unknown)


def test_a_listed_machine_whose_boot_loader_does_not_say_who_it_is(make: Make) -> None:
    server = make(LISTED, approve="listed")
    assert server.answer(1, server.boot(1, serial=""))["global"]["fqdn"] == "db.lan"


def test_by_hand(make: Make) -> None:
    server = make(LISTED, approve="by-hand")
    decision = server.boot(1)
    assert decision.boot == "hold"
    server.press(decision.machine, "approve")
    assert server.boot(1).boot == "install"


def test_installed_machines_start_from_disk_until_told_otherwise(make: Make) -> None:
    server = make()
    first = server.boot(1)
    answer = server.answer(1, first)
    server.report(answer, {"event": "success"})
    for _ in range(3):
        assert server.boot(1).boot == "disk"
    server.report(answer, {"stage": "ready"})
    decision = server.boot(1)
    assert (decision.machine.state, decision.boot) == ("ready", "disk")
    with pytest.raises(InvalidTokenError, match="used"):
        server.answer(1, first)
    server.press(decision.machine, "retry")
    assert server.boot(1).boot == "install"


def test_a_restart_without_a_result(make: Make) -> None:
    server = make()
    answer = server.install(1)
    for _ in range(boot.MAXIMUM_RESTARTS):
        decision = server.boot(1)
        assert (decision.machine.state, decision.boot) == ("installing", "install")
        again = server.answer(1, decision)
        # Nothing but what was not finished is erased.
        assert (answer["wipe"], again["wipe"]) == ("selected", "unfinished")
    decision = server.boot(1)
    assert (decision.machine.state, decision.boot) == ("failed", "disk")
    assert "restarted" in decision.machine.reason
    server.report(answer, {"stage": "ready"})
    assert server.boot(1).machine.state == "ready"


def test_a_result_that_was_lost(make: Make) -> None:
    """The disks are finished, so the installer refuses them, and the node starts."""
    server = make()
    answer = server.install(1)
    server.report(answer, event("message", text="image unpacked"))
    again = server.install(1)
    assert again["global"]["reboot-on-error"]
    server.report(again, event("failure", text="the chosen disks carry data"))
    decision = server.boot(1)
    assert (decision.machine.state, decision.boot) == ("failed", "disk")
    server.report(answer, {"stage": "ready"})
    assert server.boot(1).machine.state == "ready"


def test_a_second_try_that_fails_waits_for_a_person(make: Make) -> None:
    server = make()
    server.install(1)
    again = server.install(1)
    server.report(again, event("message", text="disks ready"))
    server.report(again, event("failure", text="the disk is broken"))
    decision = server.boot(1)
    assert (decision.machine.state, decision.boot) == ("failed", "hold")
    server.press(decision.machine, "retry")
    assert server.install(1)["wipe"] == "selected"


def test_a_token_is_for_one_machine_and_one_installation(make: Make) -> None:
    server = make()
    decision = server.boot(1)
    with pytest.raises(RequestDeniedError, match="another machine"):
        server.answer(2, decision)
    answer = server.answer(1, decision)
    assert server.answer(1, decision)["global"] == answer["global"]
    server.report(answer, {"event": "start"})
    with pytest.raises(InvalidTokenError, match="used"):
        server.answer(1, decision)


def test_a_machine_that_is_switched_on_all_the_time(make: Make) -> None:
    """It does not fill the state with tokens; the newest is good."""
    server = make()
    decisions = [server.boot(1) for _ in range(tokens.MAXIMUM_UNUSED_TOKENS + 5)]
    kept = server.store.reader.execute("SELECT count(*) FROM tokens").fetchone()[0]
    assert kept == 2 * tokens.MAXIMUM_UNUSED_TOKENS
    with pytest.raises(InvalidTokenError, match="not known"):
        server.answer(1, decisions[0])
    assert server.answer(1, decisions[-1])["global"]["fqdn"] == "node1.example.org"


def test_too_many_new_machines(make: Make, monkeypatch: pytest.MonkeyPatch) -> None:
    """The oldest of those that nobody decided about goes, then one that got no answer."""
    monkeypatch.setattr(machines, "MAXIMUM_NEW", 3)
    server = make(LISTED, approve="listed")
    server.install(1)
    kept = [server.boot(number).machine.id for number in (2, 3, 4)]
    server.press(server.machine(2), "approve")
    for number in (5, 6, 7):
        server.boot(number)
    left = {
        machine.macs[0][-2:]: machine.state
        for machine in machines.all_machines(server.store.reader)
    }
    assert left == {"01": "installing", "02": "approved", "06": "seen", "07": "seen"}
    assert server.boot(3).machine.id not in kept


# What machine 1 says of itself, whichever card it starts from.
FIRST = {x: getattr(parse_installer_host_facts(identity(1)), x) for x in ("serial", "uuid")}


def test_another_card_of_an_installed_machine(make: Make) -> None:
    """It was seen by another hardware address first; its installer tells who it is."""
    server = make()
    server.install(1)
    stranger = server.boot(2, **FIRST)
    both = identity(1)
    both["network_interfaces"] += identity(2)["network_interfaces"]
    facts, token = parse_installer_host_facts(both), stranger.answer_token.get_secret_value()
    with pytest.raises(RequestDeniedError, match="known as node1.example.org"):
        server.do(lambda db: answer_access.serve_answer(db, server.loaded, facts, token, "", HOOK))


@pytest.mark.parametrize("until", [{"event": "success"}, {"stage": "ready"}])
def test_a_node_that_starts_from_its_other_card_is_not_installed_over(
    make: Make, until: dict[str, str]
) -> None:
    """Its installer has told of both cards."""
    server = make()
    both = identity(1)
    both["network_interfaces"] += identity(2)["network_interfaces"]
    facts, first = parse_installer_host_facts(both), server.boot(1)
    token = first.answer_token.get_secret_value()
    served = server.do(
        lambda db: answer_access.serve_answer(db, server.loaded, facts, token, "", HOOK)
    )
    server.report(json.loads(served), until)
    other = server.do(
        lambda db: boot.decide_boot(db, server.loaded, MachineFacts((facts.macs[1],)), "")
    )
    assert (other.machine.id, other.boot) == (first.machine.id, "disk")
    assert not other.answer_token.get_secret_value()


def test_cards_that_asked_before_become_one_machine(make: Make) -> None:
    """Both started from the network before the installer told that they are in one machine."""
    server = make()
    both = identity(1)
    both["network_interfaces"] += identity(2)["network_interfaces"]
    other, first = server.boot(2, **FIRST), server.boot(1)
    facts, token = parse_installer_host_facts(both), first.answer_token.get_secret_value()
    server.do(lambda db: answer_access.serve_answer(db, server.loaded, facts, token, "", HOOK))
    (machine,) = machines.all_machines(server.store.reader)
    assert (machine.id, set(machine.macs)) == (first.machine.id, set(facts.macs))
    with pytest.raises(InvalidTokenError):
        server.answer(2, other)


def test_late_reports_change_nothing(make: Make) -> None:
    server = make()
    old = server.install(1)
    server.report(old, {"event": "failure", "error": {"message": "no disk"}, "log": "l"})
    decision = server.boot(1)
    assert (decision.boot, decision.machine.reason) == ("hold", "no disk")
    server.report(old, event("progress", done_bytes=1, total_bytes=1))
    assert (server.boot(1).machine.step, server.boot(1).machine.percent) == ("", 0)
    server.press(decision.machine, "retry")
    server.report(old, {"event": "success"})
    assert server.boot(1).boot == "install"
    entries = overview.history(server.store.reader, decision.machine)
    assert (entries[0].kind, entries[0].text) == ("late", "of attempt 1: installed")


def test_an_installation_that_goes_on_after_all_counts(make: Make) -> None:
    server = make()
    answer = server.install(1)
    server.report(answer, event("message", text="image unpacked"))
    server.press(server.machine(1), "retry")
    assert server.machine(1).attempt == 2
    server.report(answer, {"event": "success"})
    machine = server.machine(1)
    assert (machine.state, machine.attempt) == ("installed", 1)
    assert server.boot(1).boot == "disk"


def test_one_that_has_asked_to_begin_again_does(make: Make) -> None:
    server = make()
    answer = server.install(1)
    server.press(server.machine(1), "retry")
    assert server.boot(1).boot == "install"
    server.report(answer, {"event": "success"})
    assert (server.machine(1).state, server.machine(1).attempt) == ("approved", 2)


def test_disks_are_given_up_for_one_attempt(make: Make) -> None:
    server = make(answer=ANSWER.replace('wipe = "selected"', 'wipe = "none"'))
    for wipe in ("none", "selected"):
        answer = server.install(1)
        assert answer["wipe"] == wipe
        server.report(answer, {"event": "success"})
        server.press(server.machine(1), "retry")
    answer = server.install(1)
    server.report(answer, event("message", text="disks ready"))
    server.report(answer, {"event": "failure", "error": {"message": "no disk"}})
    server.press(server.machine(1), "retry")
    assert server.install(1)["wipe"] == "none"


def test_a_machine_that_has_moved_on_is_left_alone(make: Make) -> None:
    server = make()
    answer = server.install(1)
    shown = server.machine(1)
    (asked,) = server.do(lambda db: buttons.list_required_confirmations(db, "retry", [shown]))
    assert "goes on or ends" in asked.text
    server.report(answer, {"event": "success"})
    server.press(shown, "retry")
    assert server.machine(1).state == "installed"


def test_a_mistake_in_the_site_file_is_a_problem_with_its_line(make: Make) -> None:
    server = make('[[groups]]\nname = "g"\nmatch.mac = "*"\nanswer.global.timezone = "Nowhere"\n')
    with pytest.raises(AnswerRenderError) as raised:
        server.install(1)
    assert re.search(r"site\.toml:\d+:\d+: groups.*timezone", str(raised.value))
    server.do(lambda db: machines.record_refusal(db, server.machine(1), raised.value.hint))
    (row,) = overview.read_machine_rows(server.store.reader)
    assert row.shown == "stuck"


def test_ambiguity_waits_with_a_reason(make: Make) -> None:
    text = '[[groups]]\nname="a"\nmatch.mac="52:*"\n[[groups]]\nname="b"\nmatch.mac="52:*"\n'
    server = make(text)
    decision = server.boot(1)
    assert decision.boot == "hold"
    assert "a and b match" in decision.machine.reason
    server.press(decision.machine, "approve")
    with pytest.raises(AmbiguousMatchError):
        server.install(1)


def test_a_group_becomes_a_cluster(make: Make) -> None:
    server = make(f"{CLUSTER}answer.cluster.ha = true\n")
    first, second = server.install(1), server.install(2)
    assert (first["cluster"]["mode"], first["cluster"]["name"]) == ("create", "lab")
    assert first["cluster"]["ha"]
    assert second["cluster"]["mode"] == "join"
    with pytest.raises(AnswerRenderError, match="node3 is none of the nodes"):
        server.install(3)
    shown = server.store.reader.execute("SELECT answer FROM served").fetchone()["answer"]
    assert "PRIVATE" not in shown and "not so secret" not in shown


def test_a_node_that_is_ready_leaves_no_part_of_its_kit(make: Make) -> None:
    """The first one's has the key of the cluster's authority."""
    server = make(CLUSTER)
    first = server.install(1)
    server.install(2)
    server.report(first, {"stage": "ready"})
    kept = dict(server.store.reader.execute("SELECT node, answer FROM kits").fetchall())
    assert kept["node1"] == "" and "token" in kept["node2"]
    server.press(server.machine(1), "retry")
    with pytest.raises(AnswerRenderError, match="node1 has had its part of the kit"):
        server.install(1)


def test_a_machines_history_has_an_end(make: Make, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(machines, "MAXIMUM_EVENTS", 3)
    server = make()
    machine = server.boot(1).machine
    for number in range(9):
        server.store.change(
            lambda db, text=str(number): machines.add_event(db, machine, "news", text)
        ).result()
    found = server.store.reader.execute("SELECT text FROM events ORDER BY id").fetchall()
    assert [row["text"] for row in found] == ["6", "7", "8"]


def test_a_node_that_was_added_after_the_kit(make: Make) -> None:
    """Another kit would be another cluster."""
    make(CLUSTER).install(1)
    server = make(CLUSTER.replace('node2 = ""', 'node2 = "", node3 = ""'))
    server.install(2)
    with pytest.raises(AnswerRenderError, match="node3 was added to the cluster lab after its kit"):
        server.install(3)


def test_the_preview_of_a_machine_that_has_its_answer(make: Make, tmp_path: Path) -> None:
    server = make('[[groups]]\nname="g"\nmatch.identity={"/cpu/threads"="2"}\n')
    server.install(1)
    server.install(2)
    before = set(Path.cwd().iterdir())
    for name in ("node2.example.org", "52:54:00:00:00:02"):
        rendered, matched = preview_answer(server.loaded, tmp_path / "state.sqlite", name)
        assert rendered.answer.global_.fqdn == "node2.example.org"
        assert matched.group and matched.group.name == "g"
    assert set(Path.cwd().iterdir()) == before


def test_a_token_does_not_last_for_ever(make: Make, monkeypatch: pytest.MonkeyPatch) -> None:
    server = make()
    decision = server.boot(1)
    monkeypatch.setattr(tokens, "ANSWER_SECONDS", -1)
    with pytest.raises(InvalidTokenError, match="too old"):
        server.answer(1, decision)


def test_a_machine_that_installs_cannot_be_forgotten(make: Make) -> None:
    server = make()
    server.install(1)
    with pytest.raises(TransitionRefusedError):
        server.do(lambda db: machines.delete_machine(db, machines.read_machine(db, 1)))


def test_a_preview_gives_nothing_away(make: Make, tmp_path: Path) -> None:
    server = make(LISTED)
    for _ in range(2):
        rendered, matched = preview_answer(
            server.loaded, tmp_path / "state.sqlite", "52:54:00:00:00:07"
        )
        assert rendered.answer.global_.fqdn == "node1.example.org"
    rendered, matched = preview_answer(server.loaded, tmp_path / "state.sqlite", "db")
    assert matched.machine and matched.machine.name == "db"
    assert rendered.answer.global_.fqdn == "db.lan"
    with pytest.raises(SlipwayError, match="no such machine"):
        preview_answer(server.loaded, tmp_path / "state.sqlite", "nobody")
    assert server.install(7)["global"]["fqdn"] == "node1.example.org"


# The network device of each board's management controller, on USB.
CONTROLLER = {"link": "enxbe3af2b6059f", "mac": "be:3a:f2:b6:05:9f"}


def shared(number: int, *links: dict[str, str], **system: str) -> dict[str, Any]:
    """What the installer of a machine posts that has further network devices."""
    said = identity(number)
    said["network_interfaces"] += links
    said["dmi"]["system"] |= system
    return said


def serve(server: Server, said: dict[str, Any], boot_mac: str, uuid: str = "") -> Any:
    """Start a machine from a card, and answer its installer."""
    facts = parse_installer_host_facts(said)
    known = MachineFacts((boot_mac,), "", uuid)
    decision = server.do(lambda db: boot.decide_boot(db, server.loaded, known, "192.0.2.9"))
    token = decision.answer_token.get_secret_value()
    content = server.do(
        lambda db: answer_access.serve_answer(db, server.loaded, facts, token, "", HOOK)
    )
    return json.loads(content)


@pytest.mark.parametrize("link", ["enxbe3af2b6059f", "enp0s20f0u14u2c2", "usb0", "eno9"])
@pytest.mark.parametrize("numbers", [{}, {"serial": "one for the whole chassis"}])
def test_machines_whose_controllers_share_an_address(
    make: Make, link: str, numbers: dict[str, str]
) -> None:
    server = make()
    for number in (1, 2, 3):
        said = shared(number, CONTROLLER | {"link": link}, **numbers)
        answer = serve(server, said, said["network_interfaces"][0]["mac"])
        assert answer["global"]["fqdn"] == f"node{number}.example.org"
        server.report(answer, {"event": "success"})
    for number in (1, 2, 3):
        assert server.boot(number, serial="").boot == "disk"


def test_machines_that_tell_no_numbers_and_share_a_controller_address(make: Make) -> None:
    server = make()
    for number in (1, 2):
        said = shared(number, CONTROLLER, serial="Default string", uuid="")
        answer = serve(server, said, said["network_interfaces"][0]["mac"])
        assert answer["global"]["fqdn"] == f"node{number}.example.org"


def test_a_card_that_was_in_another_machine_waits_for_a_person(make: Make) -> None:
    """Or the machine has a new board, and its node is still on its disks."""
    server = make()
    first, second = shared(1), shared(2)
    card = first["network_interfaces"][0]["mac"]
    answer = serve(server, first, card, first["dmi"]["system"]["uuid"])
    server.report(answer, {"event": "success"})
    known = MachineFacts((card,), "", second["dmi"]["system"]["uuid"])
    decision = server.do(lambda db: boot.decide_boot(db, server.loaded, known, "192.0.2.9"))
    assert (decision.boot, decision.machine.state) == ("hold", "seen")
    assert "network card of node1.example.org" in decision.machine.reason
    server.press(decision.machine, "approve")
    second["network_interfaces"] = [{"link": "eno1", "mac": card}]
    answer = serve(server, second, card, known.uuid)
    assert answer["global"]["fqdn"] == "node2.example.org"
    again = MachineFacts((card,), "", first["dmi"]["system"]["uuid"])
    decision = server.do(lambda db: boot.decide_boot(db, server.loaded, again, "192.0.2.9"))
    assert (decision.boot, decision.machine.name) == ("disk", "node1.example.org")


def test_a_token_is_good_for_a_week(make: Make, monkeypatch: pytest.MonkeyPatch) -> None:
    server, now = make(), [0.0]
    monkeypatch.setattr(tokens, "time", SimpleNamespace(time=lambda: now[0]))
    first, second = server.boot(1), server.boot(2)
    now[0] = 7 * 86400
    assert server.answer(1, first)
    now[0] += 1
    with pytest.raises(InvalidTokenError, match="too old"):
        server.answer(2, second)


def test_only_the_token_that_began_an_installation_gets_its_answer_again(make: Make) -> None:
    server = make()
    earlier, later = server.boot(1), server.boot(1)
    assert server.answer(1, later) and server.answer(1, later)
    with pytest.raises(RequestDeniedError, match="is installing already"):
        server.answer(1, earlier)


def test_the_history_says_who_has_approved(make: Make) -> None:
    server = make(LISTED, approve="listed")
    server.answer(1, server.boot(1, serial="", uuid=""))
    history = overview.history(server.store.reader, server.machine(1))
    assert [(entry.kind, entry.text) for entry in history[:2]] == [
        ("installing", "got its answer, at 192.0.2.9"),
        ("approved", "approved by the site file"),
    ]


def test_a_machine_that_tells_its_numbers_later_keeps_them(make: Make) -> None:
    server = make()
    server.boot(1, serial="", uuid="")
    assert server.boot(1).machine.serial == "SIM00001"


def test_an_answer_is_shown_as_it_is_written_and_knows_its_group(make: Make, tmp_path) -> None:
    name = "answer.global.fqdn = '{{ group }}.example.org'"
    server = make(f'[[groups]]\nname = "rack"\nmatch.mac = "*"\n{name}\n')
    server.install(1)
    rendered, _ = preview_answer(server.loaded, tmp_path / "state.sqlite", "rack.example.org")
    assert {"global", "disk-setup"} <= json.loads(rendered.shown).keys()
