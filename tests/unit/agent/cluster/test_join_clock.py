"""A joining node with a wrong clock, and a real enrolment endpoint."""

from __future__ import annotations

import datetime
import time
from types import SimpleNamespace

import pytest

from agent.cluster import enrolment_client, join_clock
from agent.cluster.enrolment_client import EnrolmentClient
from agent.cluster.join import join
from agent.cluster.trust.authority import CertificateAuthority
from agent.core.errors import OperatorRequiredError, TransientError
from agent.node import clock
from agent.node.chrony import Chrony
from tests.unit.agent.cluster.enrolment.endpoint import no_answer, running
from tests.unit.agent.cluster.joining import request

HOUR, DAY = 3600, 86400


class WrongClock:
    """The joining node's clock, which is this many seconds fast until chrony steps it."""

    def __init__(self, monkeypatch) -> None:
        self.error, self.synchronized = 0.0, False
        own = SimpleNamespace(time=self.time, strftime=time.strftime, gmtime=time.gmtime)
        monkeypatch.setattr(join_clock, "time", own)
        monkeypatch.setattr(clock, "is_clock_trusted", lambda: self.synchronized)
        monkeypatch.setattr(Chrony, "step", lambda _, offset: self.step(offset))
        monkeypatch.setattr(
            "agent.cluster.join.EnrolmentClient", lambda *x: EnrolmentClient(*x, now=self.now)
        )
        monkeypatch.setattr(enrolment_client.EnrolmentClient, "ask", self.ask)

    def time(self) -> float:
        return time.time() + self.error

    def now(self) -> datetime.datetime:
        return datetime.datetime.fromtimestamp(self.time(), datetime.UTC)

    def step(self, offset: float) -> None:
        self.error += offset

    def ask(self, *_) -> None:
        raise Enrolling


class Enrolling(Exception):
    """The node has come as far as asking for its certificate."""


@pytest.fixture
def wrong(monkeypatch) -> WrongClock:
    return WrongClock(monkeypatch)


@pytest.mark.parametrize("error", [8 * HOUR, -8 * HOUR, 30 * DAY, -900 * DAY])
def test_the_node_adopts_the_time_of_a_member(tmp_path, wrong, error) -> None:
    wrong.error = error
    with running(tmp_path, no_answer) as member, pytest.raises(Enrolling):
        join(request(member), None, member.folder)
    assert abs(wrong.error) < 30


def test_the_dates_of_the_members_certificate_do_not_matter(tmp_path, wrong) -> None:
    wrong.error = HOUR
    tomorrow = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
    with running(tmp_path, no_answer, now=tomorrow) as member, pytest.raises(Enrolling):
        join(request(member), None, member.folder)
    assert abs(wrong.error) < 30


def test_a_synchronized_clock_is_not_set(tmp_path, wrong) -> None:
    wrong.error, wrong.synchronized = -8 * HOUR, True
    with running(tmp_path, no_answer) as member, pytest.raises(Enrolling):
        join(request(member), None, member.folder)
    assert wrong.error == -8 * HOUR


def test_showing_the_ca_certificate_is_not_enough_to_set_the_clock(tmp_path, wrong) -> None:
    wrong.error = -8 * HOUR
    cluster = CertificateAuthority.create("lab", datetime.datetime.now(datetime.UTC))
    with running(tmp_path, no_answer, other=cluster) as stranger:
        stranger.authority = cluster
        with pytest.raises(TransientError, match="certificate verify failed"):
            join(request(stranger), None, stranger.folder)
    assert wrong.error == -8 * HOUR


def test_a_time_at_which_the_token_has_expired_is_not_adopted(tmp_path, wrong) -> None:
    wrong.error = -30 * DAY
    with running(tmp_path, no_answer) as member:
        with pytest.raises(TransientError, match="days slow.*token has expired"):
            join(request(member, expires=int(wrong.time()) + DAY), None, member.folder)
    assert wrong.error == -30 * DAY


@pytest.mark.parametrize(
    ("synchronized", "error"), [(False, TransientError), (True, OperatorRequiredError)]
)
def test_only_a_synchronized_clock_proves_expiry(tmp_path, wrong, synchronized, error) -> None:
    wrong.error, wrong.synchronized = 30 * DAY, synchronized
    with running(tmp_path, no_answer) as member:
        wanted = request(member)
    with pytest.raises(error, match="the token has expired"):
        join(wanted, None, member.folder)
