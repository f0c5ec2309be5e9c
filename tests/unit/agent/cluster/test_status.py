"""The state of a cluster, from what pcs and crm_mon print."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from agent.cluster import expiry, status
from agent.cluster.expiry import ExpiryDates
from agent.cluster.pacemaker import corosync_conf, crm_mon, fencing, knet, quorum, sbd
from agent.cluster.pacemaker.corosync_conf import READER, CorosyncConf
from agent.cluster.pacemaker.crm_mon import PacemakerView, parse_status
from agent.cluster.pacemaker.sbd import SbdState
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.core.process import ProcessResult
from agent.lifecycle.membership.operations import read_cluster_status
from agent.ownership import report
from tests.places import DATA
from tests.unit.agent.cluster.status_samples import HARDWARE, ON, RECORDED


@pytest.fixture
def made() -> CorosyncConf:
    return READER.validate_json((RECORDED / "config.json").read_text())


@pytest.fixture
def view() -> PacemakerView:
    return parse_status((RECORDED / "crm_mon.xml").read_text())


def state(
    made: CorosyncConf, view: PacemakerView | None, told: SbdState = ON
) -> status.ClusterState:
    return status.build_cluster_state(made, view, told, HARDWARE, "node1")


def test_a_cluster_that_lost_a_node(made: CorosyncConf, view: PacemakerView) -> None:
    found = state(made, view)
    assert [(member.name, member.state) for member in found.members] == [
        ("node1", "online"),
        ("node2", "online"),
        ("node3", "offline"),
    ]
    assert found.members[0].addresses == ("10.77.0.1", "10.77.1.1")
    assert (found.quorum.quorate, found.quorum.online, found.quorum.may_fail) == (True, 2, 0)
    assert found.ha and found.why_off == ""
    assert status.list_offline_members(found) == ("node3",)
    assert "HA: on" in status.format_cluster_state(found)
    assert "none of the 2 online nodes may fail now" in status.format_cluster_state(found)
    assert json.loads(found.model_dump_json())["members"][2]["state"] == "offline"


@pytest.mark.parametrize(
    ("told", "said"),
    [
        (replace(ON, enabled=False, running=False), "fencing is off - slipway ha enable"),
        (replace(ON, running=False), "sbd does not run"),
        (replace(ON, fencing_seconds=0), "fencing timeout"),
    ],
)
def test_why_ha_is_off(made: CorosyncConf, view: PacemakerView, told: SbdState, said: str) -> None:
    found = state(made, view, told)
    assert not found.ha
    assert said in found.why_off
    assert found.obstacle and str(found.obstacle) == found.why_off
    assert f"HA: off, {found.why_off}" in status.format_cluster_state(found)


def test_links_that_are_down_to_members_that_are_online(
    made: CorosyncConf, view: PacemakerView
) -> None:
    lost = knet.parse_failed_links((DATA / "corosync/stats").read_text())
    assert lost == {2: (1,), 3: (0, 1)}
    found = status.build_cluster_state(made, view, ON, HARDWARE, "node1", lost)
    assert [member.lost_links for member in found.members] == [(), (1,), ()]
    assert "10.77.0.2, 10.77.1.2  link 1 down\n" in status.format_cluster_state(found)
    assert status.format_links((0, 1)) == "links 0 and 1"


def test_without_a_watchdog(made: CorosyncConf, view: PacemakerView) -> None:
    found = status.build_cluster_state(made, view, ON, None, "node1")
    assert "no watchdog" in found.why_off
    assert any("cannot be fenced" in line for line in found.advice)


def test_a_cold_start_waits_for_everybody(made: CorosyncConf, view: PacemakerView) -> None:
    found = state(made, replace(view, quorate=False))
    assert "node3 is missing" in found.why_off
    assert "pcs quorum unblock" in found.why_off
    assert "NO QUORUM" in status.format_cluster_state(found)
    without_fencing = state(made, replace(view, quorate=False), replace(ON, enabled=False))
    assert without_fencing.why_off == found.why_off


def test_what_pacemaker_runs_and_fenced(view: PacemakerView) -> None:
    assert view.resources == ("vm1",)
    assert [(event.target, event.action, event.status) for event in view.fenced] == [
        ("node3", "reboot", "success")
    ]


def test_a_cluster_that_does_not_run_here(made: CorosyncConf) -> None:
    found = state(made, None)
    assert {member.state for member in found.members} == {"offline"}
    assert "does not run on this node" in found.why_off


def test_a_node_without_a_cluster(tmp_path: Path) -> None:
    assert corosync_conf.read_corosync_conf(tmp_path / "corosync.conf") is None


def test_pcs_is_asked_once_for_each_configuration(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = []

    def pcs(argv: Sequence[str | Path], **_options: object) -> ProcessResult:
        name = Path(argv[-1]).read_text()
        asked.append(name)
        return ProcessResult((), 0, json.dumps({"cluster_name": name, "nodes": []}), "")

    monkeypatch.setattr(corosync_conf, "run", pcs)
    path, kept = tmp_path / "corosync.conf", tmp_path / "kept"
    for name in ("lab", "lab", "other", "other"):
        path.write_text(name)
        made = corosync_conf.read_corosync_conf(path, kept)
        assert made is not None and made.cluster_name == name
    assert asked == ["lab", "other"]
    assert len(list(kept.iterdir())) == 1


def test_the_words_of_a_node_without_a_cluster(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(corosync_conf, "read_corosync_conf", lambda: None)
    with pytest.raises(SlipwayError, match="belongs to no cluster"):
        status.read_cluster("node1", ClusterSnapshot())


def test_settings_of_sbd(tmp_path: Path) -> None:
    path = tmp_path / "sbd"
    path.write_text('# comment\nSBD_WATCHDOG_TIMEOUT=10\nSBD_OPTS="-n node1"\n')
    assert sbd.read_settings(path) == {"SBD_WATCHDOG_TIMEOUT": "10", "SBD_OPTS": "-n node1"}
    assert sbd.read_settings(tmp_path / "nothing") == {}


def test_the_state_for_a_person(made: CorosyncConf, view: PacemakerView) -> None:
    one, two, three = view.nodes
    nodes = (one, replace(two, pending=True), replace(three, unclean=True))
    found = state(made, replace(view, nodes=nodes))
    assert status.format_cluster_state(found, ["guests: none"]).splitlines() == [
        "cluster lab, seen from node1",
        "    1 node1                online       10.77.0.1, 10.77.1.1  controller",
        "    2 node2                joining      10.77.0.2, 10.77.1.2",
        "    3 node3                to be fenced 10.77.0.3, 10.77.1.3",
        "quorum: quorate, 1 of 3 nodes online",
        "        none of the 1 online nodes may fail now",
        "fencing: /dev/watchdog (i6300ESB timer, hardware); resets after 10 s, "
        "counted as reset after 30 s",
        "HA: on",
        "guests: none",
    ]
    alone = made.model_copy(update={"nodes": made.nodes[:1]})
    said = status.format_cluster_state(
        status.build_cluster_state(alone, view, replace(ON, running=False), None, "node1")
    )
    assert "fencing: off; no watchdog\n" in said and "\nnote: add two more nodes" in said


@pytest.mark.parametrize(
    ("options", "may_fail"), [({"two_node": "1"}, 1), ({"two_node": "0", "wait_for_all": "1"}, 0)]
)
def test_two_nodes(made: CorosyncConf, view: PacemakerView, options, may_fail: int) -> None:
    two = made.model_copy(update={"nodes": made.nodes[:2], "quorum_options": options})
    found = state(two, view)
    assert (found.quorum.nodes, found.quorum.online, found.quorum.may_fail) == (2, 2, may_fail)
    assert found.quorum.options == tuple(name for name in options if options[name] == "1")
    assert quorum.format_failure_tolerance(
        status.count_votes(two, view)
    ) in status.format_cluster_state(found)


def test_the_tie_breaker_is_told(made: CorosyncConf, view: PacemakerView) -> None:
    two = made.model_copy(update={"nodes": made.nodes[:2]})
    counted = status.count_votes(two, view)
    assert counted.tie_breaker and not counted.two_node
    assert "1 if the one with the lowest id is not among them" in status.format_cluster_state(
        state(two, view)
    )


@pytest.mark.parametrize(("votes", "words"), [(True, "votes"), (False, "GIVES NO VOTE")])
def test_a_quorum_device(made: CorosyncConf, view: PacemakerView, votes: bool, words: str) -> None:
    device = corosync_conf.QuorumDevice(model_options={"host": "q.example.org"})
    update = {"nodes": made.nodes[:2], "quorum_device": device, "quorum_options": {}}
    two = made.model_copy(update=update)
    found = status.build_cluster_state(two, view, ON, HARDWARE, "node1", device_votes=votes)
    assert (found.quorum.device_votes, found.quorum.may_fail) == (votes, int(votes))
    assert f"\nquorum device: q.example.org (ffsplit), {words}\n" in status.format_cluster_state(
        found
    )
    assert quorum.format_failure_tolerance(
        status.count_votes(two, view, device_votes=votes)
    ) in status.format_cluster_state(found)
    assert status.count_votes(two, view).silent and not state(two, view).quorum.device_votes


def test_what_programs_read(made: CorosyncConf, view: PacemakerView) -> None:
    found = state(made, view).model_dump(mode="json")
    assert (found["schema_version"], found["running"], found["quorum"]["needed"]) == (1, True, 2)
    assert [member["controller"] for member in found["members"]] == [True, False, False]
    assert found["fencing"]["hardware"] and found["fencing"]["running"]
    off = status.build_cluster_state(made, None, ON, replace(HARDWARE, hardware=False), "node1")
    assert not (off.running or off.quorum.quorate or off.quorum.may_fail or off.fencing.hardware)
    assert off.why_off.endswith("journalctl -b -u corosync -u pacemaker")
    assert off.why_off == str(status.find_ha_obstacle(made, None, ON, HARDWARE))
    assert status.find_ha_obstacle(made, view, ON, HARDWARE) is None


def test_a_minority_is_not_told_to_unblock(made: CorosyncConf, view: PacemakerView) -> None:
    alone = replace(view, quorate=False, nodes=view.nodes[:1])
    assert state(made, alone).why_off == "the cluster has no quorum, node2, node3 is missing"


def test_what_does_not_work_yet_says_why(made: CorosyncConf, view: PacemakerView) -> None:
    assert str(status.ha_not_ready_error("no HA", state(made, view))) == "no HA"
    error = status.ha_not_ready_error("no HA", state(made, view, replace(ON, enabled=False)))
    assert (error.message, error.hint) == ("no HA: fencing is off", "slipway ha enable")


def test_all_that_is_read_is_told(made: CorosyncConf, view: PacemakerView, monkeypatch) -> None:
    ends = ExpiryDates(certificate_ends=datetime.now(UTC), authority_ends=datetime.now(UTC))
    for module, name, value in (
        (corosync_conf, "read_corosync_conf", made),
        (status, "read_view", view),
        (crm_mon, "find_recently_fenced", ("node3",)),
        (knet, "read_failed_links", {2: (1,)}),
        (sbd, "read_sbd_state", ON),
        (fencing, "find_watchdog", HARDWARE),
        (expiry, "read_expiry_dates", ends),
        (status, "describe_hostname_mismatch", "give it its name back"),
    ):
        monkeypatch.setattr(module, name, lambda *_, value=value: value)
    found, seen = status.read_cluster("node1", ClusterSnapshot())
    assert seen == view and found.ha and found.members[1].lost_links == (1,)
    assert (found.fenced, found.credentials) == (("node3",), ends)
    assert found.advice[-1] == "give it its name back"
    assert "\ncertificate: until " in status.format_cluster_state(found)


def test_the_status_operation_keeps_the_json_across_the_service(made, view, monkeypatch):
    found, guests = state(made, view), report.DefinitionsReport(known=2, stale=("vm web",))
    monkeypatch.setattr(status, "read_cluster", lambda *_: (found, view))
    monkeypatch.setattr(report, "read_definitions_report", lambda *_: guests)
    sent = read_cluster_status.dump_result(read_cluster_status(Request()))
    expected = found.model_copy(update={"guests": guests}).model_dump_json()
    received = read_cluster_status.parse_result(sent)
    assert received.model_dump_json(exclude={"known_secrets"}) == expected
    assert not received.known_secrets
