"""The enrolment endpoint's server-only certificate, which no member accepts from a client.

A signer issues its own. Other members request one through the CIB, which only members can write,
and a signer responds there. Until then, the endpoint uses the node certificate.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.cluster.trust import authority, identity, renewal
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.records import TrustRecords, record_issued
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import SlipwayError

# A request consists of the node's certificate and a signing request.
_REQUESTS = registry.SERVER_CERTIFICATE_REQUESTS
_RESPONSES = registry.SERVER_CERTIFICATE_RESPONSES.with_codec(
    authority.load_certificate, authority.to_pem
)
log = logging.getLogger(__name__)


def renew_server_certificate(folder: ClusterStateDir, shared: RecordStore) -> bool:
    """Obtain a server certificate that matches the node's, and return whether the file changed.

    Raises CommandFailed or SlipwayError.
    """
    own = authority.load_certificate(folder.certificate.read_text())
    try:
        shown = authority.load_certificate(folder.read(folder.serving) or "")
    except (SlipwayError, ValueError):
        folder.serving.unlink(missing_ok=True)
        shown = own
    same_end = shown.not_valid_after_utc == own.not_valid_after_utc
    if same_end and shown.public_key() != own.public_key():
        return False
    key = identity.ensure_key(folder, folder.serving_key)
    made = _obtain(folder, shared, own, key)
    if made is None:
        return fall_back_to_node_certificate(folder)
    folder.write(folder.serving, authority.to_pem(made) + authority.key_pem(key))
    return True


def fall_back_to_node_certificate(folder: ClusterStateDir) -> bool:
    """Use the node certificate until there is a server certificate. Returns whether that is new."""
    key, before = folder.key.read_text(), folder.read(folder.serving)
    text = folder.certificate.read_text() + key
    if before == text or (before and key not in before):
        return False
    folder.write(folder.serving, text)
    return True


def answer_certificate_requests(
    folder: ClusterStateDir, shared: RecordStore, texts: Mapping[str, str]
) -> None:
    """Issue the server certificates that members have requested. Requires the CA's key."""
    for name, asked in _REQUESTS.read_all(texts).items():
        try:
            node, key = authority.load_certificate(asked), authority.verify_signing_request(asked)
        except SlipwayError as error:
            log.warning("the certificate request of %s is discarded: %s", name, error.message)
        else:
            _RESPONSES[name].write(shared, _sign(folder, shared, node, key))
        _REQUESTS[name].delete_if_unchanged(shared, texts)


def _obtain(
    folder: ClusterStateDir,
    shared: RecordStore,
    own: x509.Certificate,
    key: ec.EllipticCurvePrivateKey,
) -> x509.Certificate | None:
    """Return a new server certificate, or None until a signer has issued it."""
    texts, node = shared.texts(), authority.node_name(own)
    if renewal.has_current_ca_key(folder, TrustRecords(texts)):
        return _sign(folder, shared, own, key.public_key())
    made = _RESPONSES[node].read(texts)
    _RESPONSES[node].delete_if_unchanged(shared, texts)
    if made and made.public_key() == key.public_key():
        return made
    # Written only once, because every change of the CIB wakes all members.
    request = authority.to_pem(own) + authority.create_signing_request(key, node)
    _REQUESTS[node].create(shared, request)
    return None


def _sign(
    folder: ClusterStateDir,
    shared: RecordStore,
    node: x509.Certificate,
    key: ec.EllipticCurvePublicKey,
) -> x509.Certificate:
    made = CertificateAuthority.load(folder.authority_secret.read_text()).sign_server(key, node)
    record_issued(shared, made, node)
    return made
