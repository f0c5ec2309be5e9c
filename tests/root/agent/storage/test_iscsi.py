"""The CHAP secret of an `iscsi` storage reaches iscsiadm through its record, and never libvirt."""

import pytest

from agent.core.command_plan import format_plan, run_plan
from agent.storage import luns, registry
from agent.storage.model import Iscsi
from agent.storage.plan import PoolState, plan_connect, plan_disconnect

TARGET, PASSWORD = "iqn.2026-11.org.example:disks", "Zq7 #chap=1"
SAN = Iscsi(portal="192.0.2.9", target=TARGET, username="node")
ACTIVE = PoolState(defined=True, active=True)


@pytest.mark.parametrize("portal", ["192.0.2.9", "2001:db8::9"])
def test_the_secret_is_added_to_the_record_that_iscsiadm_creates(tmp_path, monkeypatch, portal):
    """Only nodes have open-iscsi; tests/kernel logs in with it."""
    monkeypatch.setattr(luns, "ISCSI_RECORDS", tmp_path)
    monkeypatch.setattr(registry, "secret_path", lambda _: tmp_path / "secret")
    (tmp_path / "secret").write_text(PASSWORD)
    record = tmp_path / TARGET / f"{portal},3260,1/default"
    record.parent.mkdir(parents=True)
    record.write_text("node.session.timeo.replacement_timeout = 120\n")
    plan = list(plan_connect("san", SAN.model_copy(update={"portal": portal}), PoolState(), portal))
    run_plan(step for step in plan if step.call)
    assert PASSWORD not in format_plan(plan) and record.stat().st_mode & 0o777 == 0o600
    assert record.read_text().splitlines() == [
        "node.session.timeo.replacement_timeout = 120",
        "node.session.auth.authmethod = CHAP",
        "node.session.auth.username = node",
        f"node.session.auth.password = {PASSWORD}",
    ]


def test_the_record_is_deleted_with_the_storage():
    assert "--op delete" in format_plan(list(plan_disconnect("san", SAN, ACTIVE)))


def test_the_login_precedes_the_pool_and_libvirt_gets_no_secret():
    text = format_plan(list(plan_connect("san", SAN, PoolState(), SAN.portal)))
    assert text.index("pool-define") < text.index("--login") < text.index("pool-start")
    assert "secret" not in text and "<auth" not in text


def test_the_session_of_an_active_pool_or_of_another_storage_is_left_alone():
    steps = [*plan_connect("san", SAN, ACTIVE, ""), *plan_disconnect("san", SAN, PoolState())]
    assert "iscsiadm" not in format_plan(steps)
