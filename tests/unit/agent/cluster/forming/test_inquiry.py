"""A node of a kit learns from the real endpoint whether its cluster exists."""

from __future__ import annotations

import socket

import pytest

from agent.cluster.enrolment_protocol import EnrolmentResponse, KitInquiry, KitInquiryCommand
from agent.cluster.forming.inquiry import inquire
from tests.unit.agent.cluster.enrolment.endpoint import running

INQUIRY = KitInquiry(id="a" * 32, node="node2", key="b" * 64)


@pytest.mark.parametrize(
    ("statuses", "verdict"),
    [
        ([200], "admitted"),
        ([421, 503], "admitted"),
        ([421, 503, 409], "refused"),
        ([404, 404], "no cluster"),
        ([404, 503], "undecided"),
    ],
)
def test_the_members_are_asked_until_one_decides(tmp_path, statuses, verdict):
    asked = []

    async def respond(command):
        asked.append(command)
        return EnrolmentResponse(status=statuses[len(asked) - 1])

    decides = statuses[-1] in (200, 409)
    with running(tmp_path, respond) as member:
        port = int(member.address.rpartition(":")[2])
        addresses = ["127.0.0.2", *["127.0.0.1"] * (len(statuses) + decides)]
        assert inquire(addresses, INQUIRY, port) == verdict
    assert asked == [KitInquiryCommand(**INQUIRY.model_dump())] * len(statuses)


def test_there_is_no_cluster_where_nothing_listens():
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        assert inquire(["127.0.0.1"], INQUIRY, closed.getsockname()[1]) == "no cluster"
    assert inquire([], INQUIRY) == "no cluster"
