"""`slipway guest start|stop` with and without the guest's kind, and what operators may run."""

import re

import pytest

from agent.__main__ import dispatch, make_parser
from agent.core.errors import SlipwayError
from agent.core.template import TEMPLATES
from agent.guests import power
from agent.guests.driver import load_driver


@pytest.fixture(autouse=True)
def guests(monkeypatch):
    names = {"vm": ("web", "twin", "container"), "container": ("mail", "twin")}
    monkeypatch.setattr(power, "is_on_this_node", lambda kind, name: name in names[kind])
    resources = {("machine", "db"): "vm-db"}
    monkeypatch.setattr(power, "find_ha_resource_id", lambda *key: resources.get(key[:2], ""))


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("start web", "start --domain web"),
        ("start vm web", "start --domain web"),
        ("start machine web", "start --domain web"),
        ("start container", "start --domain container"),
        ("stop vm twin", "shutdown --domain twin"),
        ("stop web --force", "destroy --domain web"),
        ("stop --force web", "destroy --domain web"),
        ("stop machine --force web", "destroy --domain web"),
        ("stop mail", "lxc-stop"),
        ("stop mail --force", "lxc-stop --name mail --kill"),
        ("stop db", "vm-db --meta --set-parameter target-role --parameter-value Stopped"),
    ],
)
def test_spellings(line, expected, capsys, monkeypatch):
    state = "stopped" if line.startswith("start") else "running"
    for kind in ("vm", "container"):
        monkeypatch.setattr(load_driver(kind), "read_state", lambda _name: state)
    assert dispatch(["guest", *line.split(), "--dry-run"]) == 0
    assert expected in capsys.readouterr().out


@pytest.mark.parametrize(
    ("name", "error"), [("twin", "both a VM and a container"), ("other", "neither on this node")]
)
def test_a_name_alone_must_identify_one_guest(name, error):
    with pytest.raises(SlipwayError, match=error):
        dispatch(["guest", "stop", name, "--dry-run"])


@pytest.mark.parametrize("words", [[], ["lxc", "web"], ["vm web"], ["vm", "web", "db"]])
def test_usage_errors(words):
    with pytest.raises(SystemExit, match="2"):
        make_parser("guest").parse_args(["guest", "start", *words])


@pytest.mark.parametrize(
    ("line", "allowed"),
    [
        ("start web", True),
        ("start vm web", True),
        ("start machine web", True),
        ("stop --force web", True),
        ("stop --force container web", True),
        ("start", False),
        ("stop --force", False),
        ("start --help", False),
        ("start web db", False),
        ("start vm web db", False),
        ("give vm web", False),
        ("shut-down", False),
    ],
)
def test_what_sudo_allows_operators(line, allowed):
    rules = (TEMPLATES / "package/etc/sudoers.d/slipway-roles").read_text()
    patterns = re.findall(r"/usr/bin/slipway (\^.*\$)", rules)
    assert any(re.search(each, f"guest {line}") for each in patterns) is allowed
