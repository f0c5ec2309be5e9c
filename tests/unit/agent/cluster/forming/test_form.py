"""A node starts Corosync only if its kit is valid, lists it, and no member objects."""

from __future__ import annotations

import datetime
from ipaddress import ip_interface
from types import SimpleNamespace

import pytest

from agent.cluster.enrolment.privileged_helper import PrivilegedHelper
from agent.cluster.enrolment_protocol import KitInquiryCommand
from agent.cluster.forming import form
from agent.cluster.forming.grants import GRANTS, Grant
from agent.cluster.kit import generate_cluster_kit
from agent.cluster.kit_state import KIT, KitState
from agent.cluster.pacemaker import corosync_conf, crm_mon
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import OperatorRequiredError, TransientError
from tests.unit.agent.cluster.shared import Memory

NODES = {"node1": ["192.0.2.1"], "node2": ["192.0.2.2"], "node3": ["192.0.2.3"]}


@pytest.mark.parametrize(
    ("node", "age", "verdict", "trusted", "error", "message"),
    [
        ("node4", 0, "no cluster", True, OperatorRequiredError, "the kit has no node node4"),
        ("node2", 0, "no cluster", True, TransientError, "its addresses in the kit: 192.0.2.2"),
        ("node1", 0, "refused", True, OperatorRequiredError, "no longer admits node1"),
        ("node1", 0, "undecided", True, TransientError, "may exist already"),
        ("node1", 365, "no cluster", True, OperatorRequiredError, "the kit expired"),
        ("node1", 365, "no cluster", False, TransientError, "the kit expired"),
    ],
)
def test_a_node_stops_before_it_configures_anything(
    tmp_path, monkeypatch, node, age, verdict, trusted, error, message
):
    created = datetime.datetime.now(datetime.UTC) - datetime.timedelta(days=age)
    addresses = {"eth0": (ip_interface("192.0.2.1/24"),)}
    monkeypatch.setattr(form, "read_local_addresses", lambda: addresses)
    monkeypatch.setattr(form, "inquire", lambda *_: verdict)
    monkeypatch.setattr(form.clock, "is_clock_trusted", lambda: trusted)
    monkeypatch.setattr(form.member_files, "configure_corosync", lambda *_: pytest.fail("started"))
    folder = ClusterStateDir(tmp_path)
    with pytest.raises(error, match=message):
        form.form_cluster(generate_cluster_kit("lab", NODES, created), node, None, folder)
    assert not folder.forming.exists()


@pytest.mark.parametrize(
    ("online", "live", "current"), [(True, "a", True), (False, "a", False), (True, "b", False)]
)
def test_a_saved_grant_counts_only_if_a_quorate_partition_has_it(
    monkeypatch, online, live, current
):
    saved, shared = Grant(authority="a", node="", server="", sealed=""), Memory()
    GRANTS["node1"].write(shared, saved.model_copy(update={"authority": live}))
    monkeypatch.setattr(form, "Cib", lambda: shared)
    monkeypatch.setattr(form.local_daemons, "is_online", lambda _: online)
    assert form.is_grant_current("node1", saved) == current


@pytest.mark.parametrize(("status", "expected"), [("pending", 503), ("success", 421)])
def test_an_absent_node_waits_until_its_fencing_has_ended(tmp_path, monkeypatch, status, expected):
    shared, kit_id = Memory(), "ab" * 16
    KIT.write(shared, KitState(absent=("node1",), expires=2**32))
    view = SimpleNamespace(fenced=[crm_mon.FencingEvent("node1", "reboot", status, "")])
    monkeypatch.setattr(crm_mon, "read_pacemaker", lambda: view)
    conf = SimpleNamespace(cluster_uuid=kit_id)
    monkeypatch.setattr(corosync_conf, "read_corosync_conf", lambda: conf)
    helper = PrivilegedHelper(ClusterStateDir(tmp_path), None, shared, None)
    inquiry = KitInquiryCommand(id=kit_id, node="node1", key="cd" * 32)
    assert helper.answer(inquiry.model_dump_json().encode()).status == expected
