"""Certificates through the cluster's records, where TLS lets nobody in.

A member whose certificate has expired, is not valid yet, or is of an authority that was replaced,
writes it into the CIB, which members alone can. One that signs writes a new one there.
"""

from __future__ import annotations

import datetime
import logging

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from agent.cluster.trust import authority
from agent.cluster.trust.authority import Authority
from agent.cluster.trust.folder import Folder
from agent.cluster.trust.records import Records, Texts, one_line, record_issued
from agent.core.errors import Retry, SlipwayError

# Names of texts in the CIB.
AUTHORITY, REQUEST, ANSWER = "authority", "renew-", "renewed-"
log = logging.getLogger(__name__)


def signs(folder: Folder, known: Records) -> bool:
    """Whether this member has the key of the authority that counts now."""
    text = folder.read(folder.authority_secret)
    return text is not None and _counts(authority.load_certificate(text), known)


def is_needed(folder: Folder, known: Records, now: datetime.datetime) -> bool:
    """Whether others take this member's certificate no more."""
    own = authority.load_certificate(folder.certificate.read_text())
    issuer = authority.load_certificate(folder.authority.read_text())
    return not authority.is_valid(own, now) or not _counts(issuer, known)


def ask(folder: Folder, shared: Texts) -> x509.Certificate:
    """Take the new certificate, and the authority's with it. Raises Retry until there is one."""
    own = authority.load_certificate(folder.certificate.read_text())
    texts, node = shared.texts(), authority.node_name(own)
    if answer := texts.get(ANSWER + node):
        issuer, made = x509.load_pem_x509_certificates(answer.replace("|", "\n").encode())
        if made.public_key() == own.public_key() and _counts(issuer, Records(texts)):
            use(folder, issuer, made)
            shared.delete(ANSWER + node)
            return made
    shared.replace(REQUEST + node, one_line(authority.pem(own)))
    raise Retry(
        "the certificate has ended, is not valid yet, or is of an earlier authority; a member that "
        "signs renews it",
        hint="check the clock: chronyc tracking. If no signing member is left: "
        "slipway cluster renew-authority",
    )


def answer(folder: Folder, shared: Texts) -> None:
    """Renew what members have asked for. Only where the authority's key is."""
    known = Records(shared.texts())
    asked = {name: text for name, text in known.texts.items() if name.startswith(REQUEST)}
    for name, text in asked.items():
        own = Authority.load(folder.authority_secret.read_text())
        before = authority.load_certificate(text.replace("|", "\n"))
        if _is_current(before, own):
            # The member's clock is wrong. It would reject every new certificate, and ask again.
            shared.delete(name, text)
            continue
        made = sign(own, before, known)
        record_issued(shared, made)
        both = authority.pem(own.certificate) + authority.pem(made)
        shared.replace(ANSWER + name.removeprefix(REQUEST), one_line(both))
        shared.delete(name, text)
        log.info("the certificate of %s is renewed", authority.node_name(made))


def _is_current(certificate: x509.Certificate, own: Authority) -> bool:
    """Whether this CA has issued the certificate, and by this node's clock it needs no renewal."""
    try:
        authority.check_issued(certificate, own.certificate)
    except SlipwayError:
        return False
    return not authority.renewal_due(certificate, datetime.datetime.now(datetime.UTC))


def sign(own: Authority, before: x509.Certificate, known: Records) -> x509.Certificate:
    """A new certificate for the same key and name."""
    key, now = before.public_key(), datetime.datetime.now(datetime.UTC)
    assert isinstance(key, ec.EllipticCurvePublicKey)
    return own.sign(key, authority.node_name(before), known.addresses(before), now)


def use(folder: Folder, issuer: x509.Certificate, made: x509.Certificate) -> None:
    """Keep a certificate and that of its authority."""
    folder.write(folder.authority, authority.pem(issuer), secret=False)
    folder.write(folder.certificate, authority.pem(made), secret=False)


def replace_authority(cluster: str, own: str, folder: Folder, shared: Texts) -> None:
    """Make a new authority, whose key this member has. Certificates of the earlier one end.

    Every member takes a new one within minutes. Tokens end too, as they name the authority.
    Interrupted, it can be repeated. Raises CommandFailed.
    """
    made = Authority.create(cluster, datetime.datetime.now(datetime.UTC))
    known = Records(shared.texts())
    for token_id in {*known.tokens(), *known.enrolments()}:
        shared.delete(f"token-{token_id}")
        shared.delete(f"used-{token_id}")
    for node in known.signers():
        shared.delete(f"signer-{node}")
    # Before the key is here, so that no other certificate of this member is taken for it.
    shared.replace(AUTHORITY, one_line(authority.pem(made.certificate)))
    folder.write(folder.authority_secret, made.text())
    shared.replace(f"signer-{own}", "yes")


def _counts(issuer: x509.Certificate, known: Records) -> bool:
    """Whether this is the authority now; the first one is in no record."""
    text = one_line(authority.pem(issuer))
    return known.texts.get(AUTHORITY, text) == text
