"""A container is removed where it is, not where its replica is."""

from __future__ import annotations

import socket

import pytest

from agent.core.errors import CommandFailed, SlipwayError
from agent.ownership import owner
from agent.ownership.keys import OwnershipClaim
from agent.ownership.start_guard import write_claim
from tests.unit.agent.cluster.shared import Memory

KEY = "container-mail"


@pytest.fixture
def cib(monkeypatch):
    monkeypatch.setattr(owner.local_daemons, "is_cluster_configured", lambda: True)
    return Memory()


def belongs_to(cib, node):
    write_claim(cib, KEY, OwnershipClaim(node, ("1" * 64,)))


def test_the_replica_of_another_members_guest_stays(cib):
    belongs_to(cib, "another")
    with pytest.raises(SlipwayError, match="container mail is on another: .* a replica"):
        owner.check_owned_locally("container", "mail", cib)


def test_a_guest_of_this_node_or_of_nobody(cib):
    owner.check_owned_locally("container", "mail", cib)
    belongs_to(cib, socket.gethostname())
    owner.check_owned_locally("container", "mail", cib)


def test_a_cluster_that_does_not_answer_is_no_answer(cib, monkeypatch):
    def texts():
        raise CommandFailed(("cibadmin",), 102, "Transport endpoint is not connected")

    monkeypatch.setattr(cib, "texts", texts)
    with pytest.raises(SlipwayError, match="cannot determine which node owns"):
        owner.check_owned_locally("container", "mail", cib)
    monkeypatch.setattr(owner.local_daemons, "is_cluster_configured", lambda: False)
    owner.check_owned_locally("container", "mail", cib)
