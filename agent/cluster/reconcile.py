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

from agent.cluster import kit_closing, leave, pcsd_token_rotation, removal_cleanup, units
from agent.cluster.enrolment_client import EnrolmentClient
from agent.cluster.enrolment_protocol import RenewRequest
from agent.cluster.join import joined_node_name, store_ca_key
from agent.cluster.kit_quorum import stop_waiting_for_absent_nodes
from agent.cluster.membership_lock import lock_membership
from agent.cluster.network import libvirt, links, tunnel
from agent.cluster.pacemaker import corosync_conf, crm_mon, pcs
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.pcsd_token_rotation import rotate_token
from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.cluster.trust import authority, identity, records, renewal, server_certificate
from agent.cluster.trust.authority import CertificateAuthority, RevokedCertificate
from agent.cluster.trust.records import TrustRecords
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import CommandFailed, SlipwayError, TransientError
from agent.core.ports import format_endpoint
from agent.node import clock
from agent.node.systemd import Systemd

# The removal of a member changes the records several times.
LOOKS = 20
log = logging.getLogger(__name__)


@dataclass(frozen=True)
class PendingCredentialUpdates:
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


NOTHING = PendingCredentialUpdates(
    publish=False, take_up=False, certificate=False, rotation=None, announce=False
)


def find_pending_credential_updates(
    known: TrustRecords,
    folder: ClusterStateDir,
    certificate: x509.Certificate,
    now: datetime.datetime,
) -> PendingCredentialUpdates:
    """Compare the cluster's records with this member's files. Changes nothing."""
    published = authority.revoked_serials(known.revocation_list())
    wanted = {revocation.serial for revocation in known.revocations()}
    signs = renewal.has_current_ca_key(folder, known)
    done = int(folder.read(folder.rotation) or "0")
    return PendingCredentialUpdates(
        publish=signs and (published != wanted or not _is_signed(known, folder)),
        take_up=(folder.read(folder.revoked) or "") != known.revocation_list(),
        certificate=authority.is_renewal_due(certificate, now)
        or renewal.is_certificate_rejected(folder, known, now)
        or known.addresses(certificate) != authority.node_addresses(certificate),
        rotation=known.rotation() if known.rotation() > done else None,
        announce=signs and authority.node_name(certificate) not in known.signers(),
    )


def _is_signed(known: TrustRecords, folder: ClusterStateDir) -> bool:
    """Return whether the revocation list was signed by the CA whose key is stored here."""
    by = authority.load_certificate(folder.authority_secret.read_text())
    return authority.is_crl_signed_by(known.revocation_list(), by)


def reconcile_credentials(
    folder: ClusterStateDir, shared: RecordStore, pcsd: Pcsd, systemd: Systemd
) -> None:
    """Do the pending work until none is left. Raises SlipwayError; TransientError is transient.

    Each step can make another one necessary.
    """
    stop_waiting_for_absent_nodes(shared)
    _finish_replacement(folder, shared)
    if libvirt.link_certificates(folder):
        libvirt.reload_certificates(systemd)
    for _ in range(LOOKS):
        if clock.is_clock_trusted():
            records.delete_expired_records(shared, time.time(), _list_configured_nodes() or None)
        certificate = identity.read_node_certificate(folder)
        if certificate is None:
            raise SlipwayError("the node has no certificate", where=str(folder.certificate))
        known = TrustRecords(shared.texts())
        pcsd_token_rotation.resend_token_if_requested(known, folder, pcsd, shared, certificate)
        if server_certificate.renew_server_certificate(folder, shared):
            systemd.restart(units.ENDPOINT)
        now = datetime.datetime.now(datetime.UTC)
        todo = find_pending_credential_updates(known, folder, certificate, now)
        if todo != NOTHING:
            _do(todo, certificate, folder, shared, pcsd, systemd)
            continue
        own = authority.node_name(certificate)
        registry.REQUESTED_ADDRESSES[own].delete_if_unchanged(shared, known.texts)
        if renewal.has_current_ca_key(folder, known):
            renewal.answer_renewal_requests(folder, shared)
            server_certificate.answer_certificate_requests(folder, shared, known.texts)
        _finish_membership_changes(known, own, shared, pcsd)
        if known.rotation():
            pcsd_token_rotation.request_missing_tokens(shared)
        _fetch_ca_key(folder, shared, pcsd, certificate, systemd)
        if not leave.remove_leaving_members(own, shared):
            return
    raise TransientError("the cluster's records keep changing")


def _finish_replacement(folder: ClusterStateDir, shared: RecordStore) -> None:
    """Only the new server knows when a rotation can no longer disturb its join."""
    own = joined_node_name(folder)
    if own and not folder.request.exists() and registry.REPLACEMENTS[own].exists(shared.texts()):
        removal_cleanup.request_key_rotation(shared)
        registry.REPLACEMENTS[own].delete(shared)


def _finish_membership_changes(
    known: TrustRecords, own: str, shared: RecordStore, pcsd: Pcsd
) -> None:
    """Close the kit, and complete a removal. The kit's steps each read the CIB again."""
    has_kit = registry.KIT.exists(known.texts)
    if has_kit:
        kit_closing.close_kit_when_due(own, shared, pcsd)
    _catch_up(shared, own)
    if has_kit:
        kit_closing.delete_kit_records(own, shared)


def _catch_up(shared: RecordStore, own: str) -> None:
    """On the controller, update the members that were offline when a node was removed."""
    texts = shared.texts()
    if not registry.COROSYNC_KEY_PENDING.exists(texts):
        return
    view = crm_mon.read_pacemaker()
    if view is None or view.controller != own:
        return
    missed = removal_cleanup.list_missed_removals(texts)
    try:
        # A failed attempt would rewrite corosync.conf, and so trigger the next one at once.
        pcs.check_members_answer(sorted(_list_configured_nodes() - missed))
        with lock_membership(shared, own):
            removal_cleanup.catch_up_with_removals(shared, own, view.online)
            removal_cleanup.readmit_offline_members(shared)
            # A controller adds the nodes of its corosync.conf to the CIB.
            if removed := {node.name for node in view.nodes} - _list_configured_nodes():
                kit_closing.purge_nodes(sorted(removed))
    except CommandFailed as error:
        log.info("Corosync's key is not renewed yet, which needs every member: %s", error.output)


def _list_configured_nodes() -> set[str]:
    return set(corosync_conf.list_node_names())


def _fetch_ca_key(
    folder: ClusterStateDir,
    shared: RecordStore,
    pcsd: Pcsd,
    certificate: x509.Certificate,
    systemd: Systemd,
) -> None:
    """Fetch the CA's key if too few members have it; it would be lost with the last of them."""
    known = TrustRecords(shared.texts())
    if renewal.has_current_ca_key(folder, known) or not 0 < len(known.signers()) < records.SIGNERS:
        return
    try:
        _use(request_renewal(folder, pcsd, certificate), folder, systemd)
    except TransientError as error:
        log.info("the CA's key will be fetched later: %s", error.message)
    if folder.authority_secret.exists():
        registry.SIGNERS[authority.node_name(certificate)].write(shared, True)


def _do(
    todo: PendingCredentialUpdates,
    certificate: x509.Certificate,
    folder: ClusterStateDir,
    shared: RecordStore,
    pcsd: Pcsd,
    systemd: Systemd,
) -> None:
    """Do the pending work, beginning with what other members wait for."""
    node = authority.node_name(certificate)
    if todo.announce:
        registry.SIGNERS[node].write(shared, True)
    if todo.publish:
        publish_revocation_list(folder, shared)
    if (todo.publish or todo.take_up) and apply_revocation_list(folder, shared):
        _use(certificate, folder, systemd)
    if todo.certificate:
        log.info("renewing the certificate")
        made = _renewed(certificate, folder, shared, pcsd)
        if authority.node_addresses(made) != authority.node_addresses(certificate):
            # pcsd's address has changed. The other members learn it when pcsd responds again.
            registry.PCSD_TOKEN_REQUESTS[node].write(shared, True)
        _use(made, folder, systemd)
    if todo.rotation is not None:
        with lock_membership(shared, node):
            rotate_token(folder, pcsd, certificate, todo.rotation, shared)


def _check_addresses(certificate: x509.Certificate, known: TrustRecords) -> None:
    """Raise TransientError unless the node has the addresses of its next certificate."""
    wanted = set(known.addresses(certificate))
    own = {str(one.ip) for link in links.read_local_addresses().values() for one in link}
    if missing := wanted - own - set(authority.node_addresses(certificate)):
        raise TransientError(
            f"the node does not have its new address {', '.join(sorted(missing))} yet"
        )


def _renewed(
    certificate: x509.Certificate, folder: ClusterStateDir, shared: RecordStore, pcsd: Pcsd
) -> x509.Certificate:
    known = TrustRecords(shared.texts())
    _check_addresses(certificate, known)
    if renewal.has_current_ca_key(folder, known):
        return renew_own_certificate(folder, shared, certificate)
    if renewal.is_certificate_rejected(folder, known, datetime.datetime.now(datetime.UTC)):
        return renewal.renew_through_cib(folder, shared)
    return request_renewal(folder, pcsd, certificate)


def _use(certificate: x509.Certificate, folder: ClusterStateDir, systemd: Systemd) -> None:
    """Restart the services that read the certificate and the revocation list only at startup."""
    tunnel.configure(authority.node_addresses(certificate), folder)
    libvirt.link_certificates(folder)
    for unit in (tunnel.UNIT, units.ENDPOINT):
        systemd.restart(unit)
    systemd.prove((tunnel.UNIT, units.ENDPOINT))
    libvirt.reload_certificates(systemd)


def publish_revocation_list(folder: ClusterStateDir, shared: RecordStore) -> None:
    """Sign the revocation list and store it in the CIB. Requires the CA's key."""
    own = CertificateAuthority.load(folder.authority_secret.read_text())
    revoked = [
        RevokedCertificate(entry.serial, datetime.datetime.fromtimestamp(entry.since, datetime.UTC))
        for entry in TrustRecords(shared.texts()).revocations()
    ]
    text = own.revocation_list(revoked, datetime.datetime.now(datetime.UTC))
    registry.REVOCATION_LIST.write(shared, text)
    log.info("the revocation list now has %d certificates", len(revoked))


def apply_revocation_list(folder: ClusterStateDir, shared: RecordStore) -> bool:
    """Store the cluster's revocation list locally, and return whether it changed."""
    text = TrustRecords(shared.texts()).revocation_list()
    if (folder.read(folder.revoked) or "") == text:
        return False
    folder.write(folder.revoked, text, secret=False)
    return True


def renew_own_certificate(
    folder: ClusterStateDir, shared: RecordStore, certificate: x509.Certificate
) -> x509.Certificate:
    """Renew a signer's own certificate, which works even if it has expired."""
    own = CertificateAuthority.load(folder.authority_secret.read_text())
    made = renewal.reissue_certificate(own, certificate, TrustRecords(shared.texts()))
    records.record_issued(shared, made)
    renewal.store_certificates(folder, own.certificate, made)
    return made


def request_renewal(
    folder: ClusterStateDir, pcsd: Pcsd, certificate: x509.Certificate
) -> x509.Certificate:
    """Request a new certificate for the same key from a signer. Raises TransientError."""
    issuer = authority.load_certificate(folder.authority.read_text())
    addresses = [format_endpoint(links[0]) for links in pcsd.members().values()]
    members = EnrolmentClient(addresses, authority.fingerprint(issuer), folder)
    answer = members.ask("/v1/renew", RenewRequest(), identified=True)
    if not answer.certificate:
        raise SlipwayError("a member returned no certificate")
    made = authority.load_certificate(answer.certificate)
    if made.public_key() != certificate.public_key():
        raise SlipwayError("a member returned a certificate for another key")
    folder.write(folder.certificate, answer.certificate, secret=False)
    if answer.authority:
        store_ca_key(folder, answer.authority)
    return made
