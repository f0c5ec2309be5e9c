"""`slipway upgrade` on a standalone node, from the command line to the stored plan."""

from __future__ import annotations

import json
import os
import shutil
import signal

import pytest

from agent.__main__ import dispatch, main
from agent.cluster import local_daemons
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.pacemaker import corosync_conf
from agent.core.errors import ErrorCode, SlipwayError
from agent.lifecycle.upgrade import operations, query, releases, steps, trigger
from agent.lifecycle.upgrade.checks import FailedCheck
from agent.lifecycle.upgrade.model import parse_upgrade_plan, parse_upgrade_progress

RELEASE = {"name": "9.0.0-abc", "version": "9.0.0", "date": "2027-01-02T03:04:05"}
START = ["upgrade", "start", "--from", "medium"]


@pytest.fixture(autouse=True)
def started(tmp_path, monkeypatch):
    """Lay out a medium in the working directory. Returns the commands that start the unit."""
    (tmp_path / "medium/9.0.0-abc").mkdir(parents=True)
    (tmp_path / "medium/9.0.0-abc/slipway.deb").write_text("package")
    (tmp_path / "medium/releases.json").write_text(json.dumps({"releases": [RELEASE]}))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: False)
    monkeypatch.setattr(operations, "local_node_name", lambda: "node1")
    monkeypatch.setattr(operations, "START_LOCK", tmp_path / "lock")
    monkeypatch.setattr(corosync_conf, "read_corosync_conf", lambda: None)
    monkeypatch.setattr(steps, "OWN", LocalRecordStore(tmp_path / "records"))
    monkeypatch.setattr(releases, "SHARED", tmp_path / ".releases")
    for name in ("run_cluster_checks", "run_node_checks", "run_release_checks"):
        monkeypatch.setattr(query, name, lambda *_words, **_options: ())
    commands = []
    monkeypatch.setattr(trigger, "run", commands.append)
    return commands


def read_status(capsys):
    capsys.readouterr()
    dispatch(["upgrade", "status", "--json"])
    return json.loads(capsys.readouterr().out)


def test_start_shares_the_release_and_stores_the_plan(started, capsys):
    assert read_status(capsys) == {"release": None, "pause": False, "nodes": {}}
    assert dispatch([*START, "--pause"]) == 0
    assert capsys.readouterr().out.startswith("copying 9.0.0-abc …\nnode1: see `slipway upgrade")
    assert (releases.SHARED / "9.0.0-abc/slipway.deb").read_text() == "package"
    assert parse_upgrade_plan(steps.OWN.texts()).source == "/.releases/9.0.0-abc"
    assert started[-1] == ["systemctl", "start", "--no-block", trigger.UNIT]
    status = read_status(capsys)
    assert (status["pause"], status["nodes"]["node1"]["step"]) == (True, "waiting")
    with pytest.raises(SlipwayError, match="still in progress") as refused:
        dispatch(START)
    assert refused.value.code == ErrorCode.CONFLICT


def test_a_failed_check_must_be_accepted(monkeypatch, capsys):
    failed = FailedCheck(name="space", what="no space")
    monkeypatch.setattr(query, "run_node_checks", lambda _own: [failed])
    assert dispatch(["upgrade", "check", "--from", "medium"]) == 1
    assert capsys.readouterr().out.splitlines()[:3] == [
        "release 9.0.0-abc: Slipway 9.0.0, packages of 2027-01-02",
        "space      no space",
        "members    good",
    ]
    assert main(START) == 1 and not releases.SHARED.exists()
    assert main([*START, "--accept", "space"]) == 0
    assert parse_upgrade_plan(steps.OWN.texts()).accepted == ("space",)


def test_a_cancelled_start_leaves_no_copy_and_no_plan(monkeypatch):
    copy = shutil.copytree

    def copy_and_cancel(source, target):
        copy(source, target)
        os.kill(os.getpid(), signal.SIGTERM)

    monkeypatch.setattr(shutil, "copytree", copy_and_cancel)
    assert main(START) == 130
    assert list(releases.SHARED.iterdir()) == [] and not steps.OWN.texts()


@pytest.mark.parametrize(
    "words, step",
    [("resume", "waiting"), ("resume --skip node1", "skipped"), ("rollback node1", "returning")],
)
def test_a_failed_node_is_retried_skipped_or_rolled_back(words, step, capsys):
    dispatch(START)
    steps.publish_progress("node1", "failed", steps.OWN)
    assert dispatch(["upgrade", *words.split()]) == 0
    assert read_status(capsys)["nodes"]["node1"]["step"] == step


@pytest.mark.parametrize(
    "version, step", [("8.0.0+9", "waiting"), ("9.0.0+1", "returning"), ("", "returning")]
)
def test_no_node_is_rolled_back_two_releases_behind_another(version, step, monkeypatch):
    dispatch(START)
    versions = {"node1": version, "node2": "9.0.0+2"}
    found = {node: releases.NodeVersionAndKey(version=each) for node, each in versions.items()}
    monkeypatch.setattr(query, "read_member_versions_and_keys", lambda _own: found)
    monkeypatch.setattr(operations, "local_node_name", lambda: "node2")
    assert main(["upgrade", "rollback", "node1"]) == (step == "waiting")
    assert parse_upgrade_progress(steps.OWN.texts(), "node1").step == step


@pytest.mark.parametrize(
    "words", ["resume", "rollback node1", "check --from x", "start x --from ."]
)
def test_a_missing_upgrade_or_source_is_not_found(words):
    with pytest.raises(SlipwayError) as refused:
        dispatch(["upgrade", *words.split()])
    assert refused.value.code == ErrorCode.NOT_FOUND
