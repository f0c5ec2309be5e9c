"""Renew node certificates through the CIB when TLS no longer accepts them.

A member whose certificate has expired, is not valid yet, or is from a replaced CA writes it to the
CIB, which only members can do. A signer responds there with a new certificate.
"""

from __future__ import annotations

import datetime
import logging

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.cluster.trust import authority
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.records import TrustRecords, delete_token_records, record_issued
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import SlipwayError, TransientError

_REQUESTS = registry.RENEWAL_REQUESTS.with_codec(authority.load_certificate, authority.to_pem)
# A response consists of the CA's certificate and the new one.
_RESPONSES = registry.RENEWAL_RESPONSES.with_codec(
    lambda pem: x509.load_pem_x509_certificates(pem.encode()),
    lambda chain: "".join(map(authority.to_pem, chain)),
)
log = logging.getLogger(__name__)


def has_current_ca_key(folder: ClusterStateDir, known: TrustRecords) -> bool:
    """Return whether this member has the key of the current CA."""
    text = folder.read(folder.authority_secret)
    return text is not None and _is_current_ca(authority.load_certificate(text), known)


def is_certificate_rejected(
    folder: ClusterStateDir, known: TrustRecords, now: datetime.datetime
) -> bool:
    """Return whether other members reject this member's certificate."""
    own = authority.load_certificate(folder.certificate.read_text())
    issuer = authority.load_certificate(folder.authority.read_text())
    return not authority.is_valid(own, now) or not _is_current_ca(issuer, known)


def renew_through_cib(folder: ClusterStateDir, shared: RecordStore) -> x509.Certificate:
    """Request a renewal, and install the new node and CA certificates.

    Raises TransientError until then.
    """
    own = authority.load_certificate(folder.certificate.read_text())
    texts, node = shared.texts(), authority.node_name(own)
    if answer := _RESPONSES[node].read(texts):
        issuer, made = answer[0], answer[-1]
        if made.public_key() == own.public_key() and _is_current_ca(issuer, TrustRecords(texts)):
            store_certificates(folder, issuer, made)
            _RESPONSES[node].delete(shared)
            return made
    _REQUESTS[node].write(shared, own)
    raise TransientError(
        "the certificate has expired, is not valid yet, or is from an earlier CA; a member that "
        "has the CA's key will renew it",
        hint="check the clock: chronyc tracking. If no signing member is left: "
        "slipway cluster renew-authority",
    )


def answer_renewal_requests(folder: ClusterStateDir, shared: RecordStore) -> None:
    """Renew the certificates that members have requested. Requires the CA's key."""
    known = TrustRecords(shared.texts())
    for node, before in _REQUESTS.read_all(known.texts).items():
        own = CertificateAuthority.load(folder.authority_secret.read_text())
        if _is_current(before, own):
            # The member's clock is wrong. It would reject every new certificate, and ask again.
            _REQUESTS[node].delete_if_unchanged(shared, known.texts)
            continue
        made = reissue_certificate(own, before, known)
        record_issued(shared, made)
        _RESPONSES[node].write(shared, [own.certificate, made])
        _REQUESTS[node].delete_if_unchanged(shared, known.texts)
        log.info("the certificate of %s is renewed", authority.node_name(made))


def _is_current(certificate: x509.Certificate, own: CertificateAuthority) -> bool:
    """Whether this CA has issued the certificate, and by this node's clock it needs no renewal."""
    try:
        authority.check_signed_by_ca(certificate, own.certificate)
    except SlipwayError:
        return False
    return not authority.is_renewal_due(certificate, datetime.datetime.now(datetime.UTC))


def reissue_certificate(
    own: CertificateAuthority, before: x509.Certificate, known: TrustRecords
) -> x509.Certificate:
    """Issue a new certificate for the same key and name."""
    key, now = before.public_key(), datetime.datetime.now(datetime.UTC)
    assert isinstance(key, ec.EllipticCurvePublicKey)
    return own.sign(key, authority.node_name(before), known.addresses(before), now)


def store_certificates(
    folder: ClusterStateDir, issuer: x509.Certificate, made: x509.Certificate
) -> None:
    """Store a node certificate and its CA certificate."""
    folder.write(folder.authority, authority.to_pem(issuer), secret=False)
    folder.write(folder.certificate, authority.to_pem(made), secret=False)


def replace_authority(cluster: str, own: str, folder: ClusterStateDir, shared: RecordStore) -> None:
    """Create a new CA on this member, which invalidates all certificates and join tokens.

    Every member gets a new certificate within minutes. The call can be repeated after an
    interruption. Raises CommandFailed.
    """
    made = CertificateAuthority.create(cluster, datetime.datetime.now(datetime.UTC))
    known = TrustRecords(shared.texts())
    for token_id in {*known.tokens(), *known.enrolments()}:
        delete_token_records(shared, token_id)
    for node in known.signers():
        registry.SIGNERS[node].delete(shared)
    # Recorded before the key is stored, so that this member does not sign for an unknown CA.
    registry.AUTHORITY.write(shared, authority.to_pem(made.certificate))
    folder.write(folder.authority_secret, made.text())
    registry.SIGNERS[own].write(shared, True)


def _is_current_ca(issuer: x509.Certificate, known: TrustRecords) -> bool:
    """Return whether this is the current CA. A created cluster's first CA has no record."""
    return registry.AUTHORITY.read(known.texts) in (None, authority.to_pem(issuer))
