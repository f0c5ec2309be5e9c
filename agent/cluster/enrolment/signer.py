"""The signer, which uses the CA's key for enrolment. It has neither root nor network access."""

from __future__ import annotations

import datetime
from typing import Annotated

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from pydantic import Field, TypeAdapter

from agent.cluster.messages import Answer, Revoke, Seal, Sign
from agent.cluster.trust import authority
from agent.cluster.trust.authority import Authority, Revoked
from agent.cluster.trust.seal import seal
from agent.core.errors import SlipwayError

COMMAND: TypeAdapter[Sign | Revoke | Seal] = TypeAdapter(
    Annotated[Sign | Revoke | Seal, Field(discriminator="command")]
)


def answer(line: bytes, own: Authority, now: datetime.datetime) -> Answer:
    """Run one command. Raises SlipwayError."""
    command = COMMAND.validate_json(line)
    match command:
        case Sign():
            made = own.sign(_key(command.key), command.node, command.addresses, now)
            return Answer(certificate=authority.pem(made))
        case Revoke():
            revoked = [Revoked(serial, _time(since)) for serial, since in command.revoked]
            return Answer(revocations=own.revocation_list(revoked, now))
        case Seal():
            certificate = authority.load_certificate(command.certificate)
            authority.check_issued(certificate, own.certificate)
            return Answer(authority=seal(own.text(), command.certificate))


def _key(pem: str) -> ec.EllipticCurvePublicKey:
    key = serialization.load_pem_public_key(pem.encode())
    if isinstance(key, ec.EllipticCurvePublicKey) and isinstance(key.curve, ec.SECP256R1):
        return key
    raise SlipwayError("the node's key is not a P-256 key")


def _time(seconds: int) -> datetime.datetime:
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC)
