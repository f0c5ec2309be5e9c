"""The signer, which uses the CA's key for enrolment. It has neither root nor network access."""

from __future__ import annotations

import datetime
from typing import Annotated

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from pydantic import Field, TypeAdapter

from agent.cluster.enrolment_protocol import (
    CreateCrlCommand,
    EncryptCaKeyCommand,
    EnrolmentResponse,
    SignCommand,
)
from agent.cluster.trust import authority
from agent.cluster.trust.authority import CertificateAuthority, RevokedCertificate
from agent.cluster.trust.envelope import encrypt_for_certificate
from agent.core.errors import SlipwayError

COMMAND: TypeAdapter[SignCommand | CreateCrlCommand | EncryptCaKeyCommand] = TypeAdapter(
    Annotated[SignCommand | CreateCrlCommand | EncryptCaKeyCommand, Field(discriminator="command")]
)


def handle_command(
    line: bytes, own: CertificateAuthority, now: datetime.datetime
) -> EnrolmentResponse:
    """Run one command. Raises SlipwayError."""
    command = COMMAND.validate_json(line)
    match command:
        case SignCommand():
            made = own.sign(_key(command.key), command.node, command.addresses, now)
            return EnrolmentResponse(certificate=authority.to_pem(made))
        case CreateCrlCommand():
            revoked = [
                RevokedCertificate(serial, _time(since)) for serial, since in command.revoked
            ]
            return EnrolmentResponse(revocations=own.revocation_list(revoked, now))
        case EncryptCaKeyCommand():
            certificate = authority.load_certificate(command.certificate)
            authority.check_signed_by_ca(certificate, own.certificate)
            return EnrolmentResponse(
                authority=encrypt_for_certificate(own.text(), command.certificate)
            )


def _key(pem: str) -> ec.EllipticCurvePublicKey:
    key = serialization.load_pem_public_key(pem.encode())
    if isinstance(key, ec.EllipticCurvePublicKey) and isinstance(key.curve, ec.SECP256R1):
        return key
    raise SlipwayError("the node's key is not a P-256 key")


def _time(seconds: int) -> datetime.datetime:
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC)
