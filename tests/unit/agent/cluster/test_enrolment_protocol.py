"""What members of different versions say to each other, and what they take from nobody."""

from __future__ import annotations

import json

import pytest
from pydantic import ValidationError

from agent.cluster import enrolment_protocol
from agent.cluster.enrolment_protocol import (
    CreateCrlCommand,
    EnrolmentMessage,
    EnrolmentResponse,
    EnrolRequest,
    ReadyToJoinRequest,
)

PEM = "-----BEGIN CERTIFICATE-----\n"
ENROL = {"id": "0" * 16, "secret": "s" * 43, "node": "a", "addresses": ["::1"], "request": PEM}
READY = {"id": "0" * 16, "pcsd_token": "t" * 64}


def taken(kind: type[EnrolmentMessage], fields: dict[str, object]) -> bool:
    try:
        kind.model_validate_json(json.dumps(fields))
    except ValidationError:
        return False
    return True


def addresses(count: int) -> list[str]:
    return [f"192.0.2.{number}" for number in range(count)]


@pytest.mark.parametrize(
    ("key", "good", "bad"),
    [
        ("id", ["f" * 16], ["f" * 15, "f" * 17, "g" * 16]),
        ("secret", ["-" * 43], ["s" * 42, "s" * 44, "+" * 43]),
        ("addresses", [addresses(8)], [[], addresses(9), ["a"], ["::1", "0::1"]]),
        ("request", [PEM.ljust(8192)], [PEM.ljust(8193), f" {PEM}"]),
        ("unknown", [], [1]),
    ],
)
def test_what_a_stranger_may_send(key: str, good: list[object], bad: list[object]) -> None:
    assert [each for each in (*good, *bad) if taken(EnrolRequest, ENROL | {key: each})] == good


def test_nothing_is_converted_but_the_spelling_of_addresses() -> None:
    assert not taken(EnrolmentResponse, {"status": "200"})
    assert not taken(ReadyToJoinRequest, READY | {"pcsd_token": "t" * 63})
    assert EnrolRequest(**ENROL | {"addresses": ["0::1"]}).addresses == ["::1"]


def test_secrets_are_in_no_log() -> None:
    assert "sss" not in repr(EnrolRequest(**ENROL)) and "ttt" not in repr(
        ReadyToJoinRequest(**READY)
    )


def test_a_message_stays_what_was_checked() -> None:
    with pytest.raises(ValidationError, match="frozen"):
        CreateCrlCommand(revoked=[]).revoked = [(1, 2)]


def test_each_command_has_a_word_of_its_own() -> None:
    kinds = [
        x for x in vars(enrolment_protocol).values() if "command" in getattr(x, "model_fields", ())
    ]
    words = {kind.model_fields["command"].default for kind in kinds}
    assert words == {"enrol", "guests", "kit", "ready", "renew", "device", "sign", "revoke", "seal"}
