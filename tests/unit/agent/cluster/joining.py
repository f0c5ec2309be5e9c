"""A join request, and a member's answers to it."""

from __future__ import annotations

import time

from agent.cluster.enrolment_protocol import EnrolmentMessage, EnrolmentResponse
from agent.cluster.join import JoinRequest
from agent.cluster.trust.token import JoinToken
from tests.unit.agent.cluster.enrolment.endpoint import Ask


def answering(*answers: EnrolmentResponse) -> tuple[Ask, list[EnrolmentMessage]]:
    received: list[EnrolmentMessage] = []
    waiting = list(answers)

    async def ask(message: EnrolmentMessage) -> EnrolmentResponse:
        received.append(message)
        return waiting.pop(0) if len(waiting) > 1 else waiting[0]

    return ask, received


def request(member, expires=None, node="node2"):
    token = JoinToken(
        members=(member.address,),
        fingerprint=member.authority.fingerprint,
        id="0" * 16,
        secret="s" * 43,
        node="node2",
        expires=int(time.time()) + 3600 if expires is None else expires,
    )
    return JoinRequest(token=token, node=node, links=("127.0.0.1",))
