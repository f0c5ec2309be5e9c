"""The joining node against a real endpoint over TLS."""

from __future__ import annotations

import datetime
import socket
from pathlib import Path

import pytest

from agent.cluster import enrolment_client
from agent.cluster.enrolment.admission import NO_QUORUM
from agent.cluster.enrolment_client import (
    ClusterWithoutQuorumError,
    EnrolmentClient,
    format_clock_offset,
)
from agent.cluster.enrolment_protocol import (
    AddNodeCommand,
    EnrolCommand,
    EnrolmentResponse,
    EnrolRequest,
    GuestNameCheckRequest,
    ReadyToJoinRequest,
    RenewRequest,
)
from agent.cluster.trust import authority, identity
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import OperatorRequiredError, TransientError
from tests.unit.agent.cluster.enrolment.endpoint import Running, no_answer, running
from tests.unit.agent.cluster.joining import answering

DAY = datetime.timedelta(days=1)


def now() -> datetime.datetime:
    return datetime.datetime.now(datetime.UTC)


def request(member: Running) -> EnrolRequest:
    return EnrolRequest(
        id="0" * 16,
        secret="s" * 43,
        node="node2",
        addresses=["127.0.0.1"],
        request=authority.create_signing_request(identity.ensure_node_key(member.folder), "node2"),
    )


def members(member: Running, *others: str) -> EnrolmentClient:
    return EnrolmentClient([*others, member.address], member.authority.fingerprint, member.folder)


@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_a_node_is_given_what_the_member_answers(tmp_path: Path, host: str) -> None:
    ask, heard = answering(EnrolmentResponse(certificate="PEM"))
    with running(tmp_path, ask, host=host) as member:
        assert members(member).ask("/v1/enrol", request(member)).certificate == "PEM"
        key = authority.public_pem(identity.ensure_node_key(member.folder).public_key())
    [told] = heard
    assert isinstance(told, EnrolCommand) and told.key == key


def test_an_impostor_is_told_nothing(tmp_path: Path) -> None:
    with running(tmp_path, no_answer) as member:
        other = CertificateAuthority.create("lab", now())
        asking = EnrolmentClient([member.address], other.fingerprint, member.folder)
        with pytest.raises(TransientError, match="another cluster.*nothing was sent"):
            asking.ask("/v1/enrol", request(member))
        assert not member.folder.authority.exists()


def test_an_impostor_that_shows_the_right_authority_is_told_nothing(tmp_path: Path) -> None:
    real = CertificateAuthority.create("lab", now())
    with running(tmp_path, no_answer, other=real) as member:
        asking = EnrolmentClient([member.address], real.fingerprint, member.folder)
        with pytest.raises(TransientError, match="certificate is invalid"):
            asking.ask("/v1/enrol", request(member))


def test_a_clock_that_is_a_day_off_is_named(tmp_path: Path) -> None:
    with running(tmp_path, no_answer) as member:
        asking = members(member)
        asking.now = lambda: now() - DAY
        with pytest.raises(TransientError, match="the clock of this node is 2[34] hours slow"):
            asking.ask("/v1/enrol", request(member))


def test_a_certificate_of_tomorrow_is_named(tmp_path: Path) -> None:
    with running(tmp_path, no_answer, now=now() + DAY) as member:
        with pytest.raises(TransientError, match="not yet valid.*a clock is wrong"):
            members(member).ask("/v1/enrol", request(member))


@pytest.mark.parametrize(
    ("minutes", "text"),
    [(-10, "10 minutes slow"), (25 * 60, "25 hours fast"), (-72 * 60, "3 days slow")],
)
def test_differences_in_words(minutes: int, text: str) -> None:
    assert format_clock_offset(datetime.timedelta(minutes=minutes)) == text


def closed_port() -> str:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{free.getsockname()[1]}"


def test_a_member_is_not_reached_through_the_shells_proxy(tmp_path, monkeypatch):
    monkeypatch.setenv("https_proxy", f"http://{closed_port()}")
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    ask, _ = answering(EnrolmentResponse(certificate="PEM"))
    with running(tmp_path, ask) as member:
        assert members(member).ask("/v1/enrol", request(member)).certificate == "PEM"


def test_the_next_member_is_asked_when_one_is_down(tmp_path: Path) -> None:
    ask, _ = answering(EnrolmentResponse(certificate="PEM"))
    with running(tmp_path, ask) as member:
        assert members(member, closed_port()).ask("/v1/enrol", request(member)).certificate


def test_when_all_are_down_each_is_named(tmp_path: Path) -> None:
    down = closed_port()
    with running(tmp_path, no_answer) as member:
        asking = EnrolmentClient([down], member.authority.fingerprint, member.folder)
        with pytest.raises(TransientError, match=down):
            asking.ask("/v1/enrol", request(member))


def test_a_node_is_sent_to_the_leader(tmp_path: Path) -> None:
    leading, heard = answering(EnrolmentResponse(certificate="PEM"))
    with running(tmp_path / "1", leading) as leader:
        elsewhere, _ = answering(
            EnrolmentResponse(status=421, error="elsewhere", leader=leader.address)
        )
        with running(tmp_path / "2", elsewhere) as member:
            # Both are of one cluster only for this test; what counts is who is asked next.
            asking = members(member)
            with pytest.raises(
                TransientError, match=f"{leader.address}: it belongs to another cluster"
            ):
                asking.ask("/v1/enrol", request(member))
    assert not heard


def test_two_members_that_send_to_each_other_are_left(tmp_path: Path) -> None:
    answers = [EnrolmentResponse(status=421, error="elsewhere", leader="127.0.0.1:1")]
    ask, heard = answering(*answers)
    with running(tmp_path, ask) as member:
        answers[0] = EnrolmentResponse(status=421, error="elsewhere", leader=member.address)
        with pytest.raises(TransientError, match="elsewhere"):
            members(member).ask("/v1/enrol", request(member))
    assert len(heard) == 1


@pytest.mark.parametrize(("status", "hint"), [(403, "token create"), (409, "--replace")])
def test_a_refusal_says_what_to_do(tmp_path: Path, status: int, hint: str) -> None:
    ask, _ = answering(EnrolmentResponse(status=status, error="no"))
    with running(tmp_path, ask) as member:
        with pytest.raises(OperatorRequiredError) as caught:
            members(member).ask("/v1/enrol", request(member))
    assert hint in (caught.value.hint or "")


def test_a_member_that_cannot_now_is_asked_again_later(tmp_path: Path) -> None:
    ask, _ = answering(EnrolmentResponse(status=503, error="members are offline: node3"))
    with running(tmp_path, ask) as member:
        with pytest.raises(TransientError, match="node3") as found:
            members(member).ask("/v1/enrol", request(member))
    assert not isinstance(found.value, ClusterWithoutQuorumError)


def test_a_cluster_that_waits_for_more_of_its_nodes(tmp_path: Path) -> None:
    """Also when another member is not reached."""
    ask, _ = answering(NO_QUORUM)
    with running(tmp_path, ask) as member:
        with pytest.raises(ClusterWithoutQuorumError, match="no quorum"):
            members(member, closed_port()).ask("/v1/enrol", request(member))


READY = ReadyToJoinRequest(id="0" * 16, pcsd_token="t" * 64)


def test_to_be_added_takes_a_certificate_of_the_cluster(tmp_path: Path) -> None:
    ask, heard = answering(EnrolmentResponse())
    with running(tmp_path, ask) as member:
        with pytest.raises(OperatorRequiredError, match="certificate"):
            members(member).ask("/v1/ready", READY)
        other = CertificateAuthority.create("lab", now())
        identity.issue_own_certificate(member.folder, other, "node2", ["127.0.0.1"])
        with pytest.raises(TransientError):
            members(member).ask("/v1/ready", READY, identified=True)
        assert not heard
        member.folder.certificate.unlink()
        own = identity.issue_own_certificate(
            member.folder, member.authority, "node2", ["127.0.0.1"]
        )
        members(member).ask("/v1/ready", READY, identified=True)
        members(member).ask("/v1/renew", RenewRequest(), identified=True)
    told = heard[0]
    assert isinstance(told, AddNodeCommand) and told.certificate == authority.to_pem(own)


def test_a_member_that_is_gone_or_silent_in_the_middle(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It has shown its authority. The reason is the system's, without its number."""
    monkeypatch.setattr(EnrolmentClient, "_check_authority", lambda *_: None)
    monkeypatch.setattr(enrolment_client, "CONNECT_SECONDS", 0.1)
    folder = ClusterStateDir(tmp_path)
    folder.write(
        folder.authority, authority.to_pem(CertificateAuthority.create("lab", now()).certificate)
    )
    with socket.create_server(("127.0.0.1", 0)) as silent:
        gone, deaf = closed_port(), f"127.0.0.1:{silent.getsockname()[1]}"
        with pytest.raises(
            TransientError, match=f"^{gone}: Connection refused; {deaf}: .*timed out$"
        ):
            EnrolmentClient([gone, deaf], "", folder).ask("/v1/ready", READY)


def test_a_member_that_dies_in_the_middle_is_noticed(tmp_path: Path, monkeypatch) -> None:
    """By the kernel, which is asked to look after the connection."""
    options: list[tuple[int, ...]] = []
    set_option = socket.socket.setsockopt
    monkeypatch.setattr(
        socket.socket, "setsockopt", lambda *given: (options.append(given[1:]), set_option(*given))
    )
    with running(tmp_path, answering(EnrolmentResponse())[0]) as member:
        members(member).ask("/v1/enrol", request(member))
    assert (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1) in options
    said = {name: value for level, name, value in options if level == socket.IPPROTO_TCP}
    assert said[socket.TCP_KEEPIDLE] + said[socket.TCP_KEEPINTVL] * said[socket.TCP_KEEPCNT] == 30


@pytest.mark.parametrize(
    ("status", "error", "hint"),
    [
        (400, OperatorRequiredError, "different versions"),
        (401, OperatorRequiredError, "different versions"),
        (413, OperatorRequiredError, "different versions"),
        (404, OperatorRequiredError, "different versions"),
        (409, OperatorRequiredError, "virsh domrename"),
    ],
)
def test_what_else_no_second_try_mends(tmp_path: Path, status: int, error: type, hint: str) -> None:
    asked = GuestNameCheckRequest(id="0" * 16, secret="s" * 43, node="node2", guests={})
    with running(tmp_path, answering(EnrolmentResponse(status=status))[0]) as member:
        with pytest.raises(error, match=hint):
            members(member).ask("/v1/guests", asked)


def test_a_member_that_never_greets_is_left(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(enrolment_client, "CONNECT_SECONDS", 0.01)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        asked = EnrolmentClient(
            [f"127.0.0.1:{silent.getsockname()[1]}"], "", ClusterStateDir(tmp_path)
        )
        with pytest.raises(TransientError, match="timed out"):
            asked.ask("/v1/renew", RenewRequest())


def test_a_server_that_shows_no_certificate_is_no_member(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(enrolment_client, "fetch_authority", lambda _: ("<html>", None))
    with pytest.raises(TransientError, match="it is not a member"):
        EnrolmentClient(["192.0.2.1:2226"], "", ClusterStateDir(tmp_path)).ask(
            "/v1/renew", RenewRequest()
        )
