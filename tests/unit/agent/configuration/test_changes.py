"""Reading and changing sections, on a standalone node and in a cluster."""

from __future__ import annotations

import time

import pytest

from agent.cluster.pacemaker.guard import NoQuorumError
from agent.cluster.store import registry
from agent.configuration import (
    FeatureRecords,
    change_section,
    confirm_section,
    paths,
    read_deadline,
    read_section,
)
from agent.configuration.records import HISTORY, SECTIONS, read_history
from agent.configuration.secrets import operations
from agent.configuration.store import UnreadableSectionError, open_local_store
from agent.core.caller import Caller, Role, acting_as
from agent.core.errors import SlipwayError
from tests.unit.agent.configuration.samples import Folder, make_section, put, share

SECTION = make_section()


def test_a_change_is_stored_and_applied():
    applied = []
    section = make_section(apply=lambda value, node: applied.append(value))
    entry = share(password="hunter2", networks=["192.0.2.0/24"])
    assert read_section(section) == {}
    change = change_section(section, put("a", entry))
    assert (change.revision, change.problems) == (1, ())
    assert applied == [read_section(section)] == [{"a": entry}]
    assert read_section(section)["a"].password.get_secret_value() == "hunter2"
    assert change_section(section, put("a", entry)).difference == ()
    assert len(applied) == len(read_history(open_local_store().texts())) == 1


def test_a_dry_run_shows_the_difference_and_writes_nothing():
    plan = change_section(SECTION, put("a", share(password="hunter2")), dry_run=True)
    assert plan.commands[-2:] == ('# + server-name = "nas"', '# + password = "(new secret)"')
    assert not paths.STATE.exists()


def test_invalid_and_refused_values_are_not_committed():
    with pytest.raises(SlipwayError, match="share.a.share.port: .* greater than or equal to 1"):
        change_section(SECTION, put("a", share().model_copy(update={"port": 0})))
    with pytest.raises(SlipwayError, match="it is in use"):
        change_section(make_section(check=lambda old, new: ["it is in use"]), put("a", share()))
    assert read_section(SECTION) == {}


def test_a_failure_to_apply_is_reported_and_the_change_stays():
    def fail(value, node):
        raise SlipwayError("the server is down")

    change = change_section(make_section(apply=fail), put("a", share()))
    assert change.problems == ("the server is down",)
    assert "a" in read_section(SECTION)


def test_a_damaged_record_does_not_read_as_the_default():
    open_local_store().replace(SECTIONS["share"].name, "1.AAAA")
    with pytest.raises(UnreadableSectionError):
        read_section(SECTION)


def test_an_overtaken_edit_is_repeated_on_the_newer_value(members):
    def edit(old):
        if not old:
            members.use("node2")
            change_section(SECTION, put("b", Folder()))
            members.use("node1")
        return old | {"a": Folder()}

    assert change_section(SECTION, edit).revision == 2
    assert set(read_section(SECTION)) == {"a", "b"}


def test_nothing_changes_without_quorum(members):
    members.quorate = False
    with pytest.raises(NoQuorumError):
        change_section(SECTION, put("a", share(password="hunter2")))
    assert members.cib.texts() == {}


def test_secrets_reach_online_members_and_stay_out_of_the_records(members):
    members.online = {"node1", "node2"}
    change_section(SECTION, put("a", share(password="hunter2")))
    change_section(SECTION, put("b", Folder()))
    texts = members.cib.texts()
    assert "hunter2" not in repr((SECTIONS.read_all(texts), HISTORY.read_all(texts)))
    members.use("node3")
    members.online = {"node3"}
    password = read_section(SECTION)["a"].password
    with pytest.raises(SlipwayError, match="neither on this node"):
        password.get_secret_value()
    assert change_section(SECTION, put("c", Folder())).revision == 3
    members.online = {"node2", "node3"}
    assert password.get_secret_value() == "hunter2"


@pytest.mark.parametrize("name, origin", [("alice", ""), ("alice", "node2"), ("", "")])
def test_only_members_can_read_secrets(name, origin):
    with acting_as(Caller(name, Role.ADMINISTRATOR, origin=origin)):
        with pytest.raises(SlipwayError, match="only the members"):
            operations.send_secrets(operations.ReadSecretsRequest(ids=["0" * 32]))


def test_a_nodes_settings_are_taken_over_once(members):
    section = make_section(take_over=lambda value, node: value | {node: Folder()})
    assert change_section(section, put("a", Folder())).revision == 2
    change_section(section, lambda old: {"a": old["a"]})
    members.use("node2")
    change_section(section, lambda old: old)
    assert set(read_section(section)) == {"a", "node2"}


def test_released_records_are_written_in_the_same_transaction(members):
    family = registry.BACKUP_SCHEDULES

    def write(transaction, texts, value):
        for name, each in value.items():
            transaction.require_unchanged(family[name], texts)
            transaction.write(family[name], each.comment)

    def read(texts):
        return {name: Folder(comment=text) for name, text in family.read_all(texts).items()}

    section = make_section(records=FeatureRecords(read, write))
    family["old"].write(members.cib, "by 0.2.0")
    change_section(section, put("new", Folder(comment="x")))
    assert family.read_all(members.cib.texts()) == {"old": "by 0.2.0", "new": "x"}
    family["old"].delete(members.cib)
    assert set(read_section(section)) == {"new"}


@pytest.mark.parametrize("confirmed", [False, True])
def test_an_unconfirmed_change_expires(confirmed, monkeypatch):
    section = make_section(confirm_within=lambda old, new: 60)
    assert change_section(section, put("a", Folder())).confirm_within == 60
    assert read_deadline(section)
    with pytest.raises(SlipwayError, match="not confirmed yet"):
        change_section(section, put("b", Folder()))
    assert not confirmed or confirm_section(section)
    later = time.time() + 61
    monkeypatch.setattr(time, "time", lambda: later)
    assert ("a" in read_section(section)) == confirmed
    assert not confirm_section(section)


def test_the_history_is_bounded(monkeypatch):
    monkeypatch.setattr("agent.configuration.plan.MAX_REVISIONS", 3)
    for number in range(5):
        change_section(SECTION, put("a", Folder(comment=str(number))))
    assert [each.number for each in read_history(open_local_store().texts())] == [3, 4, 5]
