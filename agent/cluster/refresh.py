"""Reconcile a member's credentials, periodically and after changes of the CIB.

The member applies the revocation list, renews its certificate in time, and rotates its pcsd token
after a removal, because the removed node knew the old one. One member also updates members that
were offline during a removal, and one removes members that want to leave. Every step is idempotent.
"""

from __future__ import annotations

import datetime
import logging
import time
from dataclasses import dataclass

from cryptography import x509

from agent.cluster import leave, removal, rotation, units
from agent.cluster.client import Members
from agent.cluster.join import keep_authority
from agent.cluster.lock import add_lock
from agent.cluster.messages import RenewRequest
from agent.cluster.network import libvirt, links, tunnel
from agent.cluster.pacemaker import configuration, monitor
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.rotation import rotate
from agent.cluster.trust import authority, identity, records, renewal, serving
from agent.cluster.trust.authority import Authority, Revoked
from agent.cluster.trust.folder import Folder
from agent.cluster.trust.records import Records, Texts
from agent.core.errors import CommandFailed, Retry, SlipwayError
from agent.core.ports import endpoint
from agent.node import clock
from agent.node.systemd import Systemd

# The removal of a member changes the records several times.
LOOKS = 20
log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Needed:
    """The pending work.

    Attributes:
        publish: This member is a signer, and the revocation list in the CIB is outdated.
        take_up: The local revocation list differs from the one in the CIB.
        certificate: The node certificate is due for renewal.
        rotation: The number of a token rotation that this member has not done yet, or None.
        announce: This member has the CA's key, but is not recorded as a signer.
    """

    publish: bool
    take_up: bool
    certificate: bool
    rotation: int | None
    announce: bool


NOTHING = Needed(publish=False, take_up=False, certificate=False, rotation=None, announce=False)


def needed(
    known: Records, folder: Folder, certificate: x509.Certificate, now: datetime.datetime
) -> Needed:
    """Compare the cluster's records with this member's files. Changes nothing."""
    published = authority.revoked_serials(known.revocation_list())
    wanted = {revocation.serial for revocation in known.revocations()}
    signs = renewal.signs(folder, known)
    done = int(folder.read(folder.rotation) or "0")
    return Needed(
        publish=signs and (published != wanted or not _is_signed(known, folder)),
        take_up=(folder.read(folder.revoked) or "") != known.revocation_list(),
        certificate=authority.renewal_due(certificate, now)
        or renewal.is_needed(folder, known, now)
        or known.addresses(certificate) != authority.node_addresses(certificate),
        rotation=known.rotation() if known.rotation() > done else None,
        announce=signs and authority.node_name(certificate) not in known.signers(),
    )


def _is_signed(known: Records, folder: Folder) -> bool:
    """Return whether the revocation list was signed by the CA whose key is stored here."""
    by = authority.load_certificate(folder.authority_secret.read_text())
    return authority.has_signed(known.revocation_list(), by)


def refresh(folder: Folder, shared: Texts, pcsd: Pcsd, systemd: Systemd) -> None:
    """Do the pending work until none is left. Raises SlipwayError; Retry is transient.

    This loops because systemd does not restart the service for changes made while it runs.
    """
    if libvirt.configure(folder):
        libvirt.take_up(systemd)
    for _ in range(LOOKS):
        if clock.trusted():
            made = configuration.read()
            names = [node.name for node in made.nodes] if made else None
            records.purge(shared, time.time(), names)
        certificate = identity.own_certificate(folder)
        if certificate is None:
            raise SlipwayError("the node has no certificate", where=str(folder.certificate))
        known = Records(shared.texts())
        rotation.answer(known, folder, pcsd, shared, certificate)
        if serving.renew(folder, shared):
            systemd.restart(units.ENDPOINT)
        now = datetime.datetime.now(datetime.UTC)
        todo = needed(known, folder, certificate, now)
        if todo != NOTHING:
            _do(todo, certificate, folder, shared, pcsd, systemd)
            continue
        own = authority.node_name(certificate)
        if records.LINKS + own in known.texts:
            shared.delete(records.LINKS + own, known.texts[records.LINKS + own])
        if renewal.signs(folder, known):
            renewal.answer(folder, shared)
            serving.answer(folder, shared, known.texts)
        _catch_up(shared, own)
        rotation.try_others(shared)
        _fetch_ca_key(folder, shared, pcsd, certificate, systemd)
        if not leave.let_go(own, shared):
            return
    raise Retry("the cluster's records keep changing")


def _catch_up(shared: Texts, own: str) -> None:
    """On the controller, update the members that were offline when a node was removed."""
    if removal.BEHIND not in shared.texts():
        return
    view = monitor.read_pacemaker()
    if view is None or view.controller != own:
        return
    with add_lock(shared, own):
        try:
            removal.catch_up(shared)
        except CommandFailed as error:
            log.info("a member is still offline, and has the old keys: %s", error.output)


def _fetch_ca_key(
    folder: Folder, shared: Texts, pcsd: Pcsd, certificate: x509.Certificate, systemd: Systemd
) -> None:
    """Fetch the CA's key if too few members have it; it would be lost with the last of them."""
    known = Records(shared.texts())
    if renewal.signs(folder, known) or not 0 < len(known.signers()) < records.SIGNERS:
        return
    try:
        _use(renew(folder, pcsd, certificate), folder, systemd)
    except Retry as error:
        log.info("the CA's key will be fetched later: %s", error.message)
    if folder.authority_secret.exists():
        shared.replace(f"signer-{authority.node_name(certificate)}", "yes")


def _do(
    todo: Needed,
    certificate: x509.Certificate,
    folder: Folder,
    shared: Texts,
    pcsd: Pcsd,
    systemd: Systemd,
) -> None:
    """Do the pending work, beginning with what other members wait for."""
    node = authority.node_name(certificate)
    if todo.announce:
        shared.replace(f"signer-{node}", "yes")
    if todo.publish:
        publish(folder, shared)
    if (todo.publish or todo.take_up) and take_up(folder, shared):
        _use(certificate, folder, systemd)
    if todo.certificate:
        log.info("renewing the certificate")
        made = _renewed(certificate, folder, shared, pcsd)
        if authority.node_addresses(made) != authority.node_addresses(certificate):
            # pcsd's address has changed. The other members learn it when pcsd responds again.
            shared.replace(rotation.ASKED + node, "yes")
        _use(made, folder, systemd)
    if todo.rotation is not None:
        with add_lock(shared, node):
            rotate(folder, pcsd, certificate, todo.rotation, shared)


def _check_addresses(certificate: x509.Certificate, known: Records) -> None:
    """Raise Retry unless the node has the addresses of its next certificate."""
    wanted = set(known.addresses(certificate))
    own = {str(one.ip) for link in links.own_addresses().values() for one in link}
    if missing := wanted - own - set(authority.node_addresses(certificate)):
        raise Retry(f"the node does not have its new address {', '.join(sorted(missing))} yet")


def _renewed(
    certificate: x509.Certificate, folder: Folder, shared: Texts, pcsd: Pcsd
) -> x509.Certificate:
    known = Records(shared.texts())
    _check_addresses(certificate, known)
    if renewal.signs(folder, known):
        return renew_self(folder, shared, certificate)
    if renewal.is_needed(folder, known, datetime.datetime.now(datetime.UTC)):
        return renewal.ask(folder, shared)
    return renew(folder, pcsd, certificate)


def _use(certificate: x509.Certificate, folder: Folder, systemd: Systemd) -> None:
    """Restart the services that read the certificate and the revocation list only at startup."""
    tunnel.configure(authority.node_addresses(certificate), folder)
    libvirt.configure(folder)
    for unit in (tunnel.UNIT, units.ENDPOINT):
        systemd.restart(unit)
    systemd.prove((tunnel.UNIT, units.ENDPOINT))
    libvirt.take_up(systemd)


def publish(folder: Folder, shared: Texts) -> None:
    """Sign the revocation list and store it in the CIB. Requires the CA's key."""
    own = Authority.load(folder.authority_secret.read_text())
    revoked = [
        Revoked(entry.serial, datetime.datetime.fromtimestamp(entry.since, datetime.UTC))
        for entry in Records(shared.texts()).revocations()
    ]
    text = own.revocation_list(revoked, datetime.datetime.now(datetime.UTC))
    shared.replace("revocations", records.one_line(text))
    log.info("the revocation list now has %d certificates", len(revoked))


def take_up(folder: Folder, shared: Texts) -> bool:
    """Store the cluster's revocation list locally, and return whether it changed."""
    text = Records(shared.texts()).revocation_list()
    if (folder.read(folder.revoked) or "") == text:
        return False
    folder.write(folder.revoked, text, secret=False)
    return True


def renew_self(folder: Folder, shared: Texts, certificate: x509.Certificate) -> x509.Certificate:
    """Renew a signer's own certificate, which works even if it has expired."""
    own = Authority.load(folder.authority_secret.read_text())
    made = renewal.sign(own, certificate, Records(shared.texts()))
    records.record_issued(shared, made)
    renewal.use(folder, own.certificate, made)
    return made


def renew(folder: Folder, pcsd: Pcsd, certificate: x509.Certificate) -> x509.Certificate:
    """Request a new certificate for the same key from a signer. Raises Retry."""
    issuer = authority.load_certificate(folder.authority.read_text())
    addresses = [endpoint(links[0]) for links in pcsd.members().values()]
    members = Members(addresses, authority.fingerprint(issuer), folder)
    answer = members.ask("/v1/renew", RenewRequest(), identified=True)
    if not answer.certificate:
        raise SlipwayError("a member returned no certificate")
    made = authority.load_certificate(answer.certificate)
    if made.public_key() != certificate.public_key():
        raise SlipwayError("a member returned a certificate for another key")
    folder.write(folder.certificate, answer.certificate, secret=False)
    if answer.authority:
        keep_authority(folder, answer.authority)
    return made
