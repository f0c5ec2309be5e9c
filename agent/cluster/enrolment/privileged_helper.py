"""The privileged helper, which verifies tokens against the records and adds nodes with pcs.

It runs as root, once per request, and only the endpoint can reach it.
agent.cluster.enrolment.admission makes the decisions.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Annotated

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from pydantic import Field, TypeAdapter

from agent import features
from agent.cluster import qdevice_certificates
from agent.cluster.enrolment import admission, socket_rpc
from agent.cluster.enrolment_protocol import (
    AddNodeCommand,
    CheckGuestNamesCommand,
    EncryptCaKeyCommand,
    EnrolCommand,
    EnrolmentResponse,
    KitInquiryCommand,
    QdeviceCertificateCommand,
    RenewCommand,
    SignCommand,
)
from agent.cluster.forming import grants
from agent.cluster.membership_lock import FILE, lock_membership
from agent.cluster.pacemaker import corosync_conf, crm_mon
from agent.cluster.pacemaker.pcs import Pcsd, PcsError
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import REPLACEMENTS
from agent.cluster.trust import authority, records, renewal
from agent.cluster.trust.records import SIGNERS, TrustRecords, find_leaving_members, record_issued
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.cluster.trust.token import is_secret_accepted
from agent.cluster.view import MembershipSnapshot
from agent.core.errors import SlipwayError, TransientError
from agent.core.wait import poll_until

Command = (
    EnrolCommand
    | CheckGuestNamesCommand
    | KitInquiryCommand
    | AddNodeCommand
    | RenewCommand
    | QdeviceCertificateCommand
)
COMMAND: TypeAdapter[Command] = TypeAdapter(Annotated[Command, Field(discriminator="command")])
ONLINE_SECONDS = 60.0
POLL_SECONDS = 1.0

REPLACED = EnrolmentResponse(status=403, error="another server has replaced this node")

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class PrivilegedHelper:
    """Handles the endpoint's commands.

    Attributes:
        look: Reads the current membership.
        clashes: Describes the guests of a node whose names the cluster already uses; see
            agent.ownership.name_conflicts.
    """

    folder: ClusterStateDir
    pcsd: Pcsd
    shared: RecordStore
    look: Callable[[], MembershipSnapshot]
    lock: Path = FILE
    signer: Path = socket_rpc.SIGNER
    clashes: Callable[[str, Mapping[str, str]], Sequence[str]] = lambda node, guests: ()

    def answer(self, line: bytes) -> EnrolmentResponse:
        """Run one command. Raises SlipwayError."""
        command = COMMAND.validate_json(line)
        match command:
            case EnrolCommand():
                return self._enrol(command)
            case CheckGuestNamesCommand():
                return self._guests(command)
            case KitInquiryCommand():
                return self._kit(command)
            case AddNodeCommand():
                return self._ready(command)
            case RenewCommand():
                return self._renew(command)
            case QdeviceCertificateCommand():
                return self._device_certificate(command)

    def _enrol(self, request: EnrolCommand) -> EnrolmentResponse:
        view = self.look()
        texts = self.shared.texts()
        known = TrustRecords(texts)
        if elsewhere := admission.check_can_sign(view, known):
            return elsewhere
        if request.node in find_leaving_members(texts):
            raise TransientError(f"{request.node} is still leaving the cluster")
        decision = admission.decide_enrolment(view, known, request, time.time())
        if isinstance(decision, EnrolmentResponse):
            log.warning("%s: %s", request.node, decision.error)
            return decision
        if not records.consume_token(self.shared, request.id, decision):
            log.warning("%s: its token was used by another server", request.node)
            return admission.REFUSED
        return self._sign(request.node, request.addresses, request.key)

    def _guests(self, request: CheckGuestNamesCommand) -> EnrolmentResponse:
        record = TrustRecords(self.shared.texts()).tokens().get(request.id)
        if not is_secret_accepted(record, request.secret, request.node, time.time()):
            return admission.REFUSED
        found = self.clashes(request.node, request.guests)
        return (
            EnrolmentResponse(status=409, error="; ".join(found)) if found else EnrolmentResponse()
        )

    def _kit(self, inquiry: KitInquiryCommand) -> EnrolmentResponse:
        conf = corosync_conf.read_corosync_conf()
        if conf is None or conf.cluster_uuid != inquiry.id:
            return EnrolmentResponse(status=404, error="the kit belongs to another cluster")
        known = TrustRecords(self.shared.texts())
        if not admission.is_admitted_by_kit(known, inquiry, time.time()):
            return EnrolmentResponse(status=409, error=f"{inquiry.node} needs a join token")
        if crm_mon.is_being_fenced(inquiry.node):
            # Its Pacemaker would learn of its own fencing, and stop permanently.
            return EnrolmentResponse(status=503, error=f"{inquiry.node} is being fenced")
        if not renewal.has_current_ca_key(self.folder, known):
            return EnrolmentResponse(status=421, error="another member signs")
        # Only requests that came through Corosync are granted, so the inquiry needs no trust.
        with suppress(TransientError):
            grants.grant_waiting_nodes(self.folder, self.shared)
        return EnrolmentResponse()

    def _ready(self, request: AddNodeCommand) -> EnrolmentResponse:
        certificate = self._own(request.certificate)
        node = authority.node_name(certificate)
        digest = authority.key_digest(_public_key(certificate))
        if TrustRecords(self.shared.texts()).replaced(node, certificate.serial_number, digest):
            return REPLACED
        before = self.look()
        if elsewhere := admission.check_can_add(before):
            return elsewhere
        with lock_membership(self.shared, before.own, file=self.lock):
            view = self.look()
            known = TrustRecords(self.shared.texts())
            decision = admission.check_can_add(view) or admission.decide_add_node_request(
                view, known, request.id, node, digest
            )
            if isinstance(decision, EnrolmentResponse):
                log.warning("%s: %s", node, decision.error)
                return decision
            enrolment = known.enrolment(request.id)
            if decision:
                self._note_replacement(view, enrolment)
                try:
                    self._add(view, certificate, request.pcsd_token)
                except PcsError as error:
                    # An authenticated node may see the reason.
                    raise TransientError(f"pcs could not add {node}: {error.message}") from error
            is_enrolled = enrolment is not None and enrolment.node == node
            try:
                if decision:
                    self._wait_online(node)
                    log.info("%s is a member now", node)
            finally:
                # Revoke the certificates of the server that previously had this name. A node that
                # comes online after the timeout does not ask again.
                if is_enrolled:
                    earlier = known.earlier(node, certificate.serial_number, digest)
                    records.revoke_certificates(self.shared, earlier)
            if is_enrolled:
                records.delete_token_records(self.shared, request.id)
        return self._share_key(known, node, request.certificate)

    def _note_replacement(
        self, view: MembershipSnapshot, enrolment: records.PendingEnrolment | None
    ) -> None:
        if enrolment and enrolment.replace and enrolment.node in view.members:
            secrets = import_module(features.KNOWN_SECRETS)
            secrets.record_known_secrets(enrolment.node, self.shared, view.device)
            REPLACEMENTS[enrolment.node].write(self.shared, True)

    def _renew(self, request: RenewCommand) -> EnrolmentResponse:
        certificate = self._own(request.certificate)
        node = authority.node_name(certificate)
        view = self.look()
        known = TrustRecords(self.shared.texts())
        if elsewhere := admission.check_can_sign(view, known):
            return elsewhere
        if node not in view.members:
            return EnrolmentResponse(status=403, error=f"{node} is not a member")
        digest = authority.key_digest(_public_key(certificate))
        if known.replaced(node, certificate.serial_number, digest):
            return REPLACED
        key = authority.public_pem(_public_key(certificate))
        made = self._sign(node, list(known.addresses(certificate)), key)
        shared = self._share_key(known, node, request.certificate)
        return made.model_copy(update={"authority": shared.authority})

    def _device_certificate(self, request: QdeviceCertificateCommand) -> EnrolmentResponse:
        certificate = qdevice_certificates.provide_certificate(request.which, self.folder)
        return EnrolmentResponse(certificate=certificate)

    def _sign(self, node: str, addresses: list[str], key: str) -> EnrolmentResponse:
        made = socket_rpc.send_request(
            self.signer, SignCommand(node=node, addresses=addresses, key=key)
        )
        if made.certificate:
            record_issued(self.shared, authority.load_certificate(made.certificate))
        return made

    def _add(
        self, view: MembershipSnapshot, certificate: x509.Certificate, pcsd_token: str
    ) -> None:
        node = authority.node_name(certificate)
        addresses = authority.node_addresses(certificate)
        # First, as pcs can only remove a node whose token it knows or that does not answer.
        self.pcsd.know_host(node, addresses[0], pcsd_token)
        if node in view.members:
            # The node lost power while it was being added, or was reinstalled. Its offline entry
            # must be removed first.
            log.info("%s is removed first, to be added again", node)
            self.pcsd.remove_node(node)
            self.pcsd.know_host(node, addresses[0], pcsd_token)
        if view.device:
            qdevice_certificates.redirect_pcs_requests(self.pcsd, view.device)
        self.pcsd.add_node(node, addresses)

    def _wait_online(self, node: str) -> None:
        if not poll_until(bool, lambda: node in self.look().online, ONLINE_SECONDS, POLL_SECONDS):
            raise TransientError(f"{node} was added but is not online yet")

    def _share_key(self, known: TrustRecords, node: str, certificate: str) -> EnrolmentResponse:
        if node in known.signers() or len(known.signers()) >= SIGNERS:
            return EnrolmentResponse()
        own = renewal.has_current_ca_key(self.folder, known)
        return (
            socket_rpc.send_request(self.signer, EncryptCaKeyCommand(certificate=certificate))
            if own
            else EnrolmentResponse()
        )

    def _own(self, pem: str) -> x509.Certificate:
        """Parse a certificate, and verify that this cluster's CA issued it. Raises SlipwayError."""
        certificate = authority.load_certificate(pem)
        issuer = authority.load_certificate(self.folder.authority.read_text())
        authority.check_signed_by_ca(certificate, issuer)
        return certificate


def respond_with_masked_errors(
    answer: Callable[[bytes], EnrolmentResponse], line: bytes
) -> EnrolmentResponse:
    """Run a command, and turn errors into responses that reveal no details to the client."""
    try:
        return answer(line)
    except TransientError as error:
        log.warning("%s", error.message)
        return EnrolmentResponse(status=503, error=error.message)
    except (SlipwayError, ValueError, OSError):
        log.exception("the command failed")
        return EnrolmentResponse(
            status=503, error="the member could not handle the request; see its journal"
        )


def _public_key(certificate: x509.Certificate) -> ec.EllipticCurvePublicKey:
    key = certificate.public_key()
    if not isinstance(key, ec.EllipticCurvePublicKey):
        raise SlipwayError("the certificate's key is not a P-256 key")
    return key
