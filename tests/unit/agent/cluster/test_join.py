"""A node that is told to join another cluster keeps what it has until that one has taken it in."""

from __future__ import annotations

import datetime

import pytest
from cryptography.hazmat.primitives.serialization import load_pem_public_key

from agent.cluster import join as module
from agent.cluster import local_daemons
from agent.cluster.enrolment_protocol import CheckGuestNamesCommand, EnrolmentResponse
from agent.cluster.join import join
from agent.cluster.pacemaker import pcs
from agent.cluster.trust import authority
from agent.core.errors import OperatorRequiredError, TransientError
from tests.unit.agent.cluster.enrolment.endpoint import no_answer, running
from tests.unit.agent.cluster.joining import answering, request

OLD = {"authority.crt": "old authority", "node.crt": "old", "authority.pem": "the only one"}


def member_of_another(folder):
    """The files of a node that signed for a cluster, and has not been seen as its member."""
    folder.root.mkdir(parents=True)
    for name, text in OLD.items():
        (folder.root / name).write_text(text)


def kept(folder):
    return all((folder.root / name).read_text() == text for name, text in OLD.items())


@pytest.fixture
def destroyed(monkeypatch):
    """When the configuration of the old cluster was given up."""
    calls = []
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: not calls)
    monkeypatch.setattr(pcs, "destroy_local_cluster", lambda: calls.append("destroyed"))
    return calls


@pytest.mark.parametrize("wrong", [{"expires": 1}, {"node": "node3"}])
def test_a_token_that_cannot_do_changes_nothing(tmp_path, destroyed, wrong):
    with running(tmp_path, no_answer) as member:
        member_of_another(member.folder)
        with pytest.raises(OperatorRequiredError, match="token"):
            join(request(member, **wrong), None, member.folder)
        assert kept(member.folder) and not destroyed


def test_a_token_that_the_members_refuse_changes_nothing(tmp_path, destroyed):
    ask, heard = answering(EnrolmentResponse(status=403, error="the token is not valid"))
    with running(tmp_path, ask) as member:
        member_of_another(member.folder)
        with pytest.raises(OperatorRequiredError, match="not valid"):
            join(request(member), None, member.folder)
        assert heard and kept(member.folder) and not destroyed


def test_a_guest_with_a_name_of_the_cluster_keeps_the_node_out(tmp_path, destroyed):
    ask, heard = answering(EnrolmentResponse(status=409, error="vm web is there already, on node1"))
    with running(tmp_path, ask) as member:
        member_of_another(member.folder)
        with pytest.raises(OperatorRequiredError, match="vm web is there already") as raised:
            join(request(member), None, member.folder, guests={"vm-web": "one"})
        assert "virsh domrename" in str(raised.value)
        assert len(heard) == 1 and kept(member.folder) and not destroyed


def test_a_silent_member_costs_nothing(tmp_path, destroyed):
    with running(tmp_path, no_answer) as member:
        member_of_another(member.folder)
        wanted = request(member)
    for _ in range(2):
        with pytest.raises(TransientError):
            join(wanted, None, member.folder)
    member.folder.bring_back()
    assert kept(member.folder) and not destroyed


def test_the_old_cluster_goes_when_the_new_one_has_taken_the_node_in(
    tmp_path, destroyed, monkeypatch
):
    class NowTheRestBegins(Exception):
        pass

    def begin(*_):
        raise NowTheRestBegins

    monkeypatch.setattr(module.transport, "start_tunnel_and_pcsd", begin)

    async def ask(message):
        if isinstance(message, CheckGuestNamesCommand):
            return EnrolmentResponse()
        key, now = load_pem_public_key(message.key.encode()), datetime.datetime.now(datetime.UTC)
        signed = member.authority.sign(key, message.node, message.addresses, now)
        return EnrolmentResponse(certificate=authority.to_pem(signed))

    with running(tmp_path, ask) as member:
        member_of_another(member.folder)
        with pytest.raises(NowTheRestBegins):
            join(request(member), None, member.folder, guests={"vm-web": "one"})
        assert destroyed == ["destroyed"]
        assert not kept(member.folder) and not member.folder.earlier.exists()
