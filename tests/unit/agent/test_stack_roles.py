"""A node whose stack lacks roles: its steps, commands, reports and answer files."""

from __future__ import annotations

import pytest

from agent.core.errors import SlipwayError
from agent.lifecycle.first_boot.probes import collect_probe_failures
from agent.lifecycle.first_boot.steps import build_steps
from agent.lifecycle.first_boot.steps.pools import LocalPoolsStep
from agent.monitoring.overview.sections import select_sections
from agent.node import stack
from agent.node.config import BootConfig, NodeConfig
from agent.node.storage import Zfs
from image.core.stack_source import find_stack_file, read_stack_source
from installer.plan.stack import check_answer_fits_stack
from tests.unit.installer.answers.files import MINIMAL, load

STORAGE = read_stack_source(find_stack_file("storage"))


@pytest.fixture
def storage_node(tmp_path, monkeypatch):
    monkeypatch.setattr(stack, "PATH", tmp_path / "stack.toml")
    stack.PATH.write_text(STORAGE.format_toml())


def test_the_agent_omits_the_steps_of_missing_roles():
    boot = BootConfig(esps=(), kernel_parameters=())
    config = NodeConfig(fqdn="a.example.org", storage=Zfs(dataset="rpool/data"), boot=boot)
    steps = {step.name: step for step in build_steps(config, STORAGE.stack)}
    assert list(steps) == ["network", "time", "storage", "services", "secrets"]
    assert type(steps["storage"]) is LocalPoolsStep
    assert "zfs-scrub-monthly@rpool.timer" in steps["storage"].units


def test_commands_name_the_missing_role(storage_node):
    with pytest.raises(SlipwayError, match="`guest list` needs the role hypervisor"):
        stack.require_role("guest.list")
    assert stack.find_missing_role("join") == "cluster"
    assert not any(map(stack.find_missing_role, ("upgrade.start", "disk.replace", "status")))


def test_reports_omit_the_sections_of_missing_roles(storage_node):
    assert list(select_sections("node")) == ["status", "health", "configuration", "reconcilers"]
    assert list(select_sections("cluster")) == ["cluster", "upgrade", "alerts"]


@pytest.mark.parametrize(("program", "failures"), [("true", 0), ("false", 1), ("missing", 1)])
def test_a_command_as_a_probe(program, failures):
    probe = stack.CommandProbe(kind="command", argv=(program,))
    assert len(collect_probe_failures((probe,))) == failures


@pytest.mark.parametrize("tables", [{}, {"stack": {}}, {"stack": {"profile": "storage"}}])
def test_answers_that_fit(tables):
    assert check_answer_fits_stack(load(MINIMAL | tables).answer, STORAGE.stack) is None


@pytest.mark.parametrize(
    ("tables", "message"),
    [
        ({"stack": {"profile": "kvm-ha"}}, "is for the stack kvm-ha"),
        ({"cluster": {"mode": "create", "name": "lab"}}, "needs the role cluster"),
        ({"templates": {"fetch": ["debian/13"]}}, "needs the role hypervisor"),
    ],
)
def test_answers_that_do_not_fit(tables, message):
    with pytest.raises(SlipwayError, match=message):
        check_answer_fits_stack(load(MINIMAL | tables).answer, STORAGE.stack)
