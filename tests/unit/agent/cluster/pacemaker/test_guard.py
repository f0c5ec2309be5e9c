"""The quorum guard, with Pacemaker's cibadmin on a file and a scripted Corosync."""

from __future__ import annotations

import ast
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

import pytest

from agent.cluster.pacemaker import guard
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.guard import NoQuorumError, OutcomeUnknownError, plan_pcs_cib_write
from agent.core import process
from agent.core.command_plan import run_plan
from tests.places import TOP
from tests.unit.agent.cluster.pacemaker.cib_file import EMPTY

WRITES = {
    "create": lambda: Cib().create("new", "1"),
    "replace": lambda: Cib().replace("old", "2"),
    "compare_and_swap": lambda: Cib().compare_and_swap("old", "1", "2"),
    "delete": lambda: Cib().delete("old"),
}
each_write = pytest.mark.parametrize("write", WRITES.values(), ids=WRITES)


@dataclass
class Node:
    folder: Path

    def install(self, name, script):
        (self.folder / name).write_text(f"#!/bin/sh\ncd {self.folder}\n{script}\n")
        (self.folder / name).chmod(0o755)

    def set_membership(self, ring, *, quorate=True, file="membership"):
        (self.folder / file).write_text(
            f"echo 'Ring ID:          1.{ring:x}'; exit {0 if quorate else 2}"
        )

    def during_next_write(self, ring, *, quorate=True, reverted=False):
        """Change the membership while cibadmin runs; a merge may revert the write."""
        self.set_membership(ring, quorate=quorate, file="next")
        if reverted:
            (self.folder / "merged").write_text((self.folder / "cib.xml").read_text())

    @property
    def admin_epoch(self):
        return int(ElementTree.parse(self.folder / "cib.xml").getroot().get("admin_epoch"))


@pytest.fixture
def node(tmp_path, monkeypatch):
    """A quorate member in ring 20 that has the record `old`."""
    node = Node(tmp_path)
    (tmp_path / "cib.xml").write_text(EMPTY.replace("<cib ", '<cib have-quorum="1" '))
    cibadmin = process.run(["which", "cibadmin"]).stdout.strip()
    node.install(
        "cibadmin",
        f'{cibadmin} "$@"; status=$?\n'
        'if [ "$1" != --query ] && [ -e next ]; then\n'
        "mv next membership; [ ! -e merged ] || mv merged cib.xml; fi\n"
        "exit $status",
    )
    node.install("corosync-quorumtool", ". ./membership")
    node.install("crm_node", "echo node1")
    node.install("crmadmin", "echo S_NOT_DC")
    node.set_membership(20)
    monkeypatch.setitem(process.ENVIRONMENT, "CIB_file", str(tmp_path / "cib.xml"))
    monkeypatch.setitem(process.ENVIRONMENT, "PATH", f"{tmp_path}:{process.ENVIRONMENT['PATH']}")
    monkeypatch.setenv("PATH", process.ENVIRONMENT["PATH"])
    monkeypatch.setattr(guard, "JOIN_SECONDS", 0)
    Cib().replace("old", "1")
    return node


@each_write
def test_a_write_without_quorum_is_refused(node, write):
    node.set_membership(24, quorate=False)
    before = (node.folder / "cib.xml").read_text()
    with pytest.raises(NoQuorumError, match="no quorum"):
        write()
    assert (node.folder / "cib.xml").read_text() == before


@each_write
def test_a_write_is_refused_while_pacemaker_reports_no_quorum(node, write):
    file = node.folder / "cib.xml"
    file.write_text(file.read_text().replace('have-quorum="1"', 'have-quorum="0"'))
    with pytest.raises(NoQuorumError):
        write()
    assert Cib().texts() == {"old": "1"}


@each_write
def test_a_node_that_has_just_rejoined_waits_for_the_majoritys_cib(node, write):
    node.set_membership(28)
    node.install("crmadmin", "echo S_ELECTION")
    with pytest.raises(NoQuorumError, match="not finished joining"):
        write()
    assert (Cib().texts(), node.admin_epoch) == ({"old": "1"}, 20)


@each_write
def test_a_write_during_which_quorum_is_lost_has_an_unknown_outcome(node, write):
    node.during_next_write(24, quorate=False)
    with pytest.raises(OutcomeUnknownError, match="outcome unknown"):
        write()


@each_write
def test_a_write_that_a_merge_has_reverted_is_not_acknowledged(node, write):
    node.during_next_write(28, reverted=True)
    with pytest.raises(OutcomeUnknownError):
        write()


@each_write
def test_a_write_during_which_another_member_leaves_is_protected(node, write):
    node.during_next_write(24)
    assert write() in (True, None)
    assert Cib().texts() != {"old": "1"} and node.admin_epoch == 24


def test_admin_epoch_is_raised_once_for_each_membership(node):
    Cib().replace("old", "2")
    assert node.admin_epoch == 20
    node.set_membership(28)
    Cib().replace("old", "3")
    Cib().replace("old", "4")
    assert node.admin_epoch == 28
    # Corosync has lost its ring number, for example after a disaster recovery.
    node.set_membership(4)
    Cib().replace("old", "5")
    assert node.admin_epoch == 29


def test_the_majority_overtakes_a_node_that_raised_admin_epoch_for_the_previous_ring():
    assert guard.compute_admin_epoch_increment(28, 20) > guard.compute_admin_epoch_increment(24, 20)


def test_a_planned_pcs_command_is_guarded(node):
    node.install("pcs", 'echo "$@" >>ran; [ ! -e next ] || mv next membership')
    plan = [plan_pcs_cib_write("resource", "disable", "vm-web")]
    run_plan(plan)
    node.during_next_write(24, quorate=False)
    with pytest.raises(OutcomeUnknownError):
        run_plan(plan)
    with pytest.raises(NoQuorumError):
        run_plan(plan)
    assert (node.folder / "ran").read_text() == "resource disable vm-web\n" * 2


def test_no_plan_changes_the_cib_without_the_guard():
    """A move is exempt: it leaves no constraint behind, and its result is verified."""
    changing = ("cluster cib-push", "constraint", "node", "property set", "resource")
    unguarded = []
    for path in (TOP / "agent").rglob("*.py"):
        for call in ast.walk(ast.parse(path.read_text())):
            if isinstance(call, ast.Call) and getattr(call.func, "id", "") == "command":
                line = " ".join(str(getattr(word, "value", "")) for word in call.args)
                words = line.removeprefix("pcs ")
                if words != line and words.startswith(changing) and "resource move" not in words:
                    unguarded.append(f"{path}: {line}")
    assert unguarded == []
