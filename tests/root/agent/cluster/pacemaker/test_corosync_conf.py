"""What pcs and sbd say of a cluster's settings."""

from __future__ import annotations

import json
import os
from pathlib import Path

import pytest

from agent.cluster.pacemaker import corosync_conf, sbd
from agent.cluster.pacemaker.corosync_conf import READER
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from tests.unit.agent.own_node import own_folders, stand_in

BARE = {"cluster_name": "lab", "nodes": []}


@pytest.mark.parametrize(
    ("device", "kind", "server"),
    [
        (None, "none", ""),
        ({}, "ffsplit", ""),
        ({"model_options": {"host": "q.example.org"}}, "ffsplit", "q.example.org"),
        ({"model_options": {"algorithm": "lms"}}, "lms", ""),
    ],
)
def test_the_quorum_device(device: object, kind: str, server: str) -> None:
    made = READER.validate_python(BARE | {"quorum_device": device})
    assert (made.device, made.server) == (kind, server)


def test_addresses_are_in_the_order_of_their_links() -> None:
    addresses = [{"addr": "192.0.2.1", "link": "1"}, {"addr": "192.0.2.2", "link": "0"}]
    nodes = [{"name": "node1", "nodeid": "1", "addrs": addresses}]
    (node,) = READER.validate_python(BARE | {"nodes": nodes}).nodes
    assert node.addresses == ("192.0.2.2", "192.0.2.1")


def test_pcs_reads_a_copy_and_what_is_not_understood_is_not_kept(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        words = "cluster config show --output-format=json --corosync_conf"
        stand_in("pcs", f'[ "$1 $2 $3 $4 $5" = "{words}" ] && cat "$6"')
        corosync_conf.PATH.write_text("{}")
        with pytest.raises(SlipwayError, match="invalid cluster configuration"):
            corosync_conf.read_corosync_conf()
        assert not corosync_conf.KEPT.exists()
        corosync_conf.PATH.write_text(json.dumps(BARE))
        assert corosync_conf.require_corosync_conf().cluster_name == "lab"


@pytest.mark.parametrize(("value", "seconds"), [("30", 30), ("30s", 30), (" 30 ", 30), ("-1", 0)])
def test_how_long_the_members_wait(monkeypatch, value: str, seconds: int) -> None:
    monkeypatch.setattr(ClusterSnapshot, "properties", {"stonith-watchdog-timeout": value})
    assert sbd.read_fencing_timeout(ClusterSnapshot()) == seconds


def test_a_file_that_pcsd_is_rewriting_keeps_its_members(tmp_path, monkeypatch):
    path = tmp_path / "corosync.conf"
    path.touch()
    text = json.dumps(BARE | {"nodes": [{"name": "node1", "nodeid": 1, "addrs": []}]})
    monkeypatch.setattr(corosync_conf, "_ask_pcs", bytes.decode)
    monkeypatch.setattr("agent.core.wait.time.sleep", lambda _seconds: path.write_text(text))
    found = corosync_conf.read_corosync_conf(path, tmp_path / "kept")
    assert [node.name for node in found.nodes] == ["node1"]


def test_a_file_that_stays_empty_is_not_a_cluster_without_members(tmp_path):
    path = tmp_path / "corosync.conf"
    path.touch()
    os.utime(path, (0, 0))
    with pytest.raises(SlipwayError, match="corosync.conf: the file is empty"):
        corosync_conf.read_corosync_conf(path, tmp_path / "kept")
