"""A node starts Corosync only if its kit is valid, lists it, and no member objects."""

from __future__ import annotations

import datetime
from ipaddress import ip_interface

import pytest

from agent.cluster.forming import form
from agent.cluster.kit import create_kit
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import OperatorRequiredError, TransientError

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
        form.form_cluster(create_kit("lab", NODES, created), node, None, folder)
    assert not folder.forming.exists()
