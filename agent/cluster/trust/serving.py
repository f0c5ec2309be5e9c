"""The enrolment endpoint's server-only certificate, which no member accepts from a client.

A signer issues its own. Other members request one through the CIB, which only members can write,
and a signer responds there. Until then, the endpoint uses the node certificate.
"""

from __future__ import annotations

from collections.abc import Mapping

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from agent.cluster.trust import authority, identity, renewal
from agent.cluster.trust.authority import Authority
from agent.cluster.trust.folder import Folder
from agent.cluster.trust.records import Records, Texts, one_line, record_issued

# The names of the records in the CIB.
REQUEST, ANSWER = "serving-", "served-"


def renew(folder: Folder, shared: Texts) -> bool:
    """Obtain a server certificate that matches the node's, and return whether the file changed.

    Raises CommandFailed or SlipwayError.
    """
    own = authority.load_certificate(folder.certificate.read_text())
    before = folder.read(folder.serving)
    shown = authority.load_certificate(before) if before else own
    same_end = shown.not_valid_after_utc == own.not_valid_after_utc
    if same_end and shown.public_key() != own.public_key():
        return False
    key = identity.kept_key(folder, folder.serving_key)
    made = _obtain(folder, shared, own, key)
    if made is None:
        return stand_in(folder)
    folder.write(folder.serving, authority.pem(made) + authority.key_pem(key))
    return True


def stand_in(folder: Folder) -> bool:
    """Use the node certificate until there is a server certificate. Returns whether that is new."""
    key, before = folder.key.read_text(), folder.read(folder.serving)
    text = folder.certificate.read_text() + key
    if before == text or (before and key not in before):
        return False
    folder.write(folder.serving, text)
    return True


def answer(folder: Folder, shared: Texts, texts: Mapping[str, str]) -> None:
    """Issue the server certificates that members have requested. Requires the CA's key."""
    for name, text in texts.items():
        if name.startswith(REQUEST):
            asked = text.replace("|", "\n")
            node, key = authority.load_certificate(asked), authority.requested_key(asked)
            made = _sign(folder, shared, node, key)
            shared.replace(ANSWER + name.removeprefix(REQUEST), one_line(authority.pem(made)))
            shared.delete(name, text)


def _obtain(
    folder: Folder, shared: Texts, own: x509.Certificate, key: ec.EllipticCurvePrivateKey
) -> x509.Certificate | None:
    """Return a new server certificate, or None until a signer has issued it."""
    texts, node = shared.texts(), authority.node_name(own)
    if renewal.signs(folder, Records(texts)):
        return _sign(folder, shared, own, key.public_key())
    if given := texts.get(ANSWER + node):
        shared.delete(ANSWER + node)
        made = authority.load_certificate(given.replace("|", "\n"))
        if made.public_key() == key.public_key():
            return made
    # Written only once, because every change of the CIB wakes all members.
    shared.create(REQUEST + node, one_line(authority.pem(own) + authority.request(key, node)))
    return None


def _sign(
    folder: Folder, shared: Texts, node: x509.Certificate, key: ec.EllipticCurvePublicKey
) -> x509.Certificate:
    made = Authority.load(folder.authority_secret.read_text()).sign_server(key, node)
    record_issued(shared, made, node)
    return made
