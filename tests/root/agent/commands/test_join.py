"""A join token stays out of the audit log, task records and messages."""

from __future__ import annotations

import time

import pytest

from agent.__main__ import main
from agent.cluster import join
from agent.cluster.network import links
from agent.cluster.operations import create_join_token
from agent.cluster.trust.token import issue_token
from agent.core import event_log
from agent.core.errors import SlipwayError
from agent.node import config
from tests.unit.agent.commands.samples import SETTINGS
from tests.unit.agent.own_node import own_folders

TOKEN = issue_token(["192.0.2.1:443"], "ab" * 32, int(time.time()) + 3600, None).encode()


@pytest.fixture
def events(tmp_path, monkeypatch):
    found = []
    monkeypatch.setattr(event_log, "append_event", lambda event, _folder: found.append(event))
    with own_folders(tmp_path):
        config.PATH.parent.mkdir(exist_ok=True)
        config.PATH.write_text(SETTINGS)
        yield found


def test_a_failed_join_is_audited_without_its_token(events, monkeypatch, capsys):
    def refuse(request, _systemd, say, guests):
        assert (request.token.encode(), request.links) == (TOKEN, ("192.0.2.2",))
        say("enrolling")
        raise SlipwayError("the cluster refused the node")

    monkeypatch.setattr(join, "join", refuse)
    monkeypatch.setattr("agent.ownership.name_conflicts.read_local_identities", dict)
    monkeypatch.setattr(links, "read_local_addresses", dict)
    monkeypatch.setattr(links, "resolve_link_addresses", lambda specs, *_: tuple(specs))
    assert main(("join", TOKEN, "--link", "192.0.2.2")) == 1
    assert capsys.readouterr() == (
        "slipway join: enrolling\n",
        "slipway: the cluster refused the node\n",
    )
    assert [event.kind for event in events] == ["failed"]
    assert TOKEN not in events[0].what


def test_a_token_given_in_place_of_its_id_is_not_repeated(events, capsys):
    assert main(("token", "delete", TOKEN)) == 1
    assert TOKEN not in repr((capsys.readouterr(), events))


def test_a_new_token_is_not_the_result_of_a_task():
    assert not create_join_token.task
