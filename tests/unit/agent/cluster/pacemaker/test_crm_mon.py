"""What Pacemaker's own crm_mon says of a node, and what is made of it."""

from __future__ import annotations

from datetime import datetime, timedelta
from pathlib import Path
from xml.etree import ElementTree

import pytest

from agent.cluster.pacemaker import crm_mon
from agent.core import process
from tests.places import DATA

HOUR = 3600
STATE = '<node_state id="{0}" uname="node{0}" in_ccm="{1}" crmd="{2}" join="{3}" expected="{3}"/>'
CIB = """<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="1" num_updates="1"
admin_epoch="0" have-quorum="1" dc-uuid="1"><configuration><crm_config/><nodes>
<node id="1" uname="node1"/><node id="2" uname="node2"/></nodes><resources/><constraints/>
</configuration><status>{}</status></cib>"""


@pytest.mark.parametrize(("corosync", "joins"), [(HOUR, False), (HOUR * 2 - 60, True)])
def test_a_node_without_pacemaker_does_not_join_for_ever(
    corosync: int, joins: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    states = STATE.format(1, HOUR, HOUR, "member") + STATE.format(2, corosync, 0, "down")
    file = tmp_path / "cib.xml"
    file.write_text(CIB.format(states))
    monkeypatch.setitem(process.ENVIRONMENT, "CIB_file", str(file))
    view = crm_mon.parse_status(crm_mon.read_status_xml())
    assert view.nodes[1].pending
    told = crm_mon.mark_corosync_only_nodes_offline(view, HOUR * 2)
    assert told.nodes[0] == view.nodes[0] and told.online == ("node1",)
    assert told.nodes[1].pending == told.nodes[1].online == joins


def test_a_node_that_returns_after_a_reset_is_not_online_before_pacemaker_joins(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    reset = STATE.format(2, HOUR, 0, "member").replace('join="member"', 'join="down"')
    file = tmp_path / "cib.xml"
    file.write_text(CIB.format(STATE.format(1, HOUR, HOUR, "member") + reset))
    monkeypatch.setitem(process.ENVIRONMENT, "CIB_file", str(file))
    view = crm_mon.parse_status(crm_mon.read_status_xml())
    assert view.nodes[1].online and view.nodes[1].unclean and not view.nodes[1].pending
    assert view.online == ("node1",)


@pytest.mark.parametrize(
    ("words", "state"),
    [
        ('role="Started"', "started"),
        ('role="Stopped" pending="Starting"', "starting"),
        ('role="Started" pending="Monitoring"', "started"),
        ('role="Started" failed="true"', "failed"),
        ('role="Started" blocked="true"', "failed"),
        ("", "unknown"),
    ],
)
def test_what_a_resource_does(words: str, state: str) -> None:
    (found,) = crm_mon.parse_resources(ElementTree.fromstring(f'<resource id="a" {words}/>'))
    assert found == crm_mon.ResourceState("a", False, state, "")


@pytest.mark.parametrize(
    ("hours", "status", "found"),
    [(23, "success", ("node3",)), (25, "success", ()), (1, "failed", ())],
)
def test_who_was_fenced_in_the_last_day(hours: int, status: str, found: tuple[str, ...]) -> None:
    view = crm_mon.parse_status(
        (DATA / "cluster/crm_mon.xml").read_text().replace("success", status)
    )
    now = datetime.fromisoformat(view.fenced[0].completed) + timedelta(hours=hours)
    assert crm_mon.find_recently_fenced(view, now) == found


@pytest.mark.parametrize(
    ("corosync", "pacemaker", "is_halted"),
    [(1, 0, True), (0, 0, False), (1, 1, False), (HOUR - 121, 0, True), (HOUR - 120, 0, False)],
)
def test_pacemaker_has_two_minutes_to_start(corosync: int, pacemaker: int, is_halted: bool) -> None:
    found = crm_mon.find_nodes_without_pacemaker(STATE.format(1, corosync, pacemaker, "down"), HOUR)
    assert found == ({"node1"} if is_halted else set())


def test_a_cluster_without_a_controller_has_no_quorum() -> None:
    text = (DATA / "cluster/crm_mon.xml").read_text()
    view = crm_mon.parse_status(
        text.replace('current_dc present="true"', 'current_dc present="false"')
    )
    assert (view.quorate, view.controller) == (False, "")
    assert not crm_mon.parse_status(
        text.replace('with_quorum="true"', 'with_quorum="false"')
    ).quorate


@pytest.mark.parametrize("flag", ["online", "unclean", "standby", "pending"])
def test_each_word_about_a_node_counts(flag: str) -> None:
    (node,) = crm_mon.parse_status(f'<a><nodes><node name="n" {flag}="true"/></nodes></a>').nodes
    assert {name: value for name, value in vars(node).items() if value} == {"name": "n", flag: True}


def test_what_is_stopped_is_told_too(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    stopped = '<primitive id="a" class="ocf" provider="pacemaker" type="Dummy"/>'
    file = tmp_path / "cib.xml"
    file.write_text(CIB.format("").replace("<resources/>", f"<resources>{stopped}</resources>"))
    monkeypatch.setitem(process.ENVIRONMENT, "CIB_file", str(file))
    found = crm_mon.parse_resources(ElementTree.fromstring(crm_mon.read_status_xml()))
    assert found == (crm_mon.ResourceState("a", False, "stopped", ""),)


def test_where_a_resource_runs() -> None:
    root = ElementTree.fromstring('<resource id="a" active="true"><node name="n"/></resource>')
    assert crm_mon.parse_resources(root) == (crm_mon.ResourceState("a", True, "unknown", "n"),)
