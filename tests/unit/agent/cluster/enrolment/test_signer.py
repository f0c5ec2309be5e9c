"""The one program with the authority's key trusts nobody who asks it."""

from __future__ import annotations

import datetime

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from agent.cluster.enrolment import signer
from agent.cluster.enrolment_protocol import (
    CreateCrlCommand,
    EncryptCaKeyCommand,
    EnrolmentMessage,
    EnrolmentResponse,
    SignCommand,
)
from agent.cluster.trust import authority
from agent.cluster.trust.authority import CertificateAuthority
from agent.core.errors import SlipwayError

NOW = datetime.datetime.now(datetime.UTC)
OWN = CertificateAuthority.create("lab", NOW)


def ask(message: EnrolmentMessage) -> EnrolmentResponse:
    return signer.handle_command(message.model_dump_json().encode(), OWN, NOW)


def test_its_key_goes_to_no_member_of_another_cluster() -> None:
    key = authority.new_key().public_key()
    other = CertificateAuthority.create("lab", NOW).sign(key, "node2", ["192.0.2.2"], NOW)
    with pytest.raises(SlipwayError, match="not issued by this cluster's CA"):
        ask(EncryptCaKeyCommand(certificate=authority.to_pem(other)))


def test_it_signs_no_other_kind_of_key() -> None:
    key = authority.public_pem(ec.generate_private_key(ec.SECP384R1()).public_key())
    with pytest.raises(SlipwayError, match="not a P-256 key"):
        ask(SignCommand(node="node2", addresses=["192.0.2.2"], key=key))


def test_it_lists_what_is_revoked_and_since_when() -> None:
    (entry,) = x509.load_pem_x509_crl(
        ask(CreateCrlCommand(revoked=[(0xAB, 86400)])).revocations.encode()
    )
    assert (entry.serial_number, entry.revocation_date_utc.timestamp()) == (0xAB, 86400)
