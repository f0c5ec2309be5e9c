"""Who loses a login through two-factor authentication, and who must not."""

from __future__ import annotations

import pytest

from agent.access.sign_in import operations, query
from agent.access.sign_in.apply import apply_settings, require_enrolment
from agent.access.sign_in.model import SignIn
from agent.access.withdrawal import local_accounts
from agent.configuration.operations import ApplyRequest, apply_configuration
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.monitoring.overview.problems import node as problems
from agent.service.reconcile import runs
from agent.service.reconcile.catalogue import RECONCILERS
from tests.unit.agent.access.sign_in.conftest import NAMES
from tests.unit.agent.access.sign_in.root_secret import (
    OLD,
    ROOT,
    enrol,
    read_all,
    remove,
    sync,
    write,
)


@pytest.fixture(autouse=True)
def accounts(nodes, monkeypatch):
    """Every member has root, and only node2 has bert."""
    for name in reversed(NAMES):
        nodes.use(name)
        users = ("root", "bert") if name == "node2" else ("root",)
        write_atomically(query.locate("shadow"), "".join(f"{x}:$6$a:1::::::\n" for x in users))
    parse = local_accounts._parse_shadow
    monkeypatch.setattr(local_accounts, "_parse_shadow", lambda _: parse(query.locate("shadow")))


def enable_totp(nodes):
    for name in reversed(NAMES):
        nodes.use(name)
        assert apply_settings(SignIn(second_factor="totp")) == []


def add_key(nodes, name):
    nodes.use(name)
    write_atomically(query.locate("/root/.ssh/authorized_keys"), "ssh-ed25519 A\n")


def test_the_last_way_in_to_any_member_cannot_be_deleted(nodes):
    enrol(nodes, "node1")
    remove(nodes, "node1")
    enable_totp(nodes)
    enrol(nodes, "node1")
    add_key(nodes, "node1")
    with pytest.raises(SlipwayError, match="remotely to node2, node3") as refusal:
        remove(nodes, "node1")
    assert "slipway sign-in replace root" in refusal.value.hint and all(read_all(nodes))
    for name in NAMES:
        add_key(nodes, name)
    remove(nodes, "node1")
    assert not any(read_all(nodes))


def test_a_secret_is_replaced_without_a_gap(nodes):
    with pytest.raises(SlipwayError, match="has no second factor"):
        operations.replace_account(ROOT)
    enable_totp(nodes)
    enrol(nodes, "node1")
    old = read_all(nodes)[2]
    write(nodes, "node2", OLD)
    nodes.online.remove("node3")
    nodes.use("node1")
    made = operations.replace_account(ROOT)
    new, second, third = read_all(nodes)
    assert new == second != third == old and f"secret={new.split()[0]}" in made.uri
    nodes.online.add("node3")
    sync(nodes, *NAMES)
    assert read_all(nodes) == [new] * 3


def test_enabling_says_once_what_happens_on_each_member(nodes, capsys):
    add_key(nodes, "node2")
    nodes.online.remove("node3")
    nodes.use("node1")
    for dry_run in (True, False):
        text = '[sign-in]\nsecond-factor = "totp"\n'
        apply_configuration(ApplyRequest(name="a.toml", text=text, dry_run=dry_run))
    first, second, third = capsys.readouterr().err.splitlines()
    assert "node1 have no TOTP secret, and will keep their login" in first and ": root." in first
    assert "node2 have no TOTP secret, and will lose" in second and ": bert, root." in second
    assert "node3 could not be checked" in third


def test_only_the_first_administrators_enrolment_names_the_lost_logins(nodes, capsys):
    enable_totp(nodes)
    enrol(nodes, "node1")
    (line,) = capsys.readouterr().err.splitlines()
    assert "node2 have no TOTP secret, and now lose" in line and ": bert." in line
    operations.replace_account(ROOT)
    assert capsys.readouterr().err == ""


def test_an_alert_names_the_accounts_that_need_no_code(nodes, tmp_path, monkeypatch):
    enable_totp(nodes)
    nodes.use("node2")
    (reconciler,) = (x for x in RECONCILERS if x.repair is require_enrolment)
    monkeypatch.setattr(type(reconciler), "is_needed", True)
    monkeypatch.setattr(runs.hints, "FOLDER", tmp_path)
    runs.run_once(reconciler)
    later = runs._read_uptime() + 300
    monkeypatch.setattr(runs, "_read_uptime", lambda: later)
    sections = {"reconcilers": {"differences": [runs.read_difference(reconciler).model_dump()]}}
    monkeypatch.setattr(problems, "get_section_value", lambda _, name: sections.get(name))
    (alert,) = problems._evaluate_convergence("node2", {})
    assert "bert, root can log in without a TOTP code" in alert.what
    assert "slipway sign-in enrol" in alert.what
