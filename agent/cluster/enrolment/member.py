"""The privileged helper, which verifies tokens against the records and adds nodes with pcs.

It runs as root, once per request, and only the endpoint can reach it.
agent.cluster.enrolment.decide makes the decisions.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from pydantic import Field, TypeAdapter

from agent.cluster import qdevice_certificates
from agent.cluster.enrolment import call, decide
from agent.cluster.lock import FILE, add_lock
from agent.cluster.messages import (
    Answer,
    DeviceCertificate,
    Enrol,
    Guests,
    Ready,
    Renew,
    Seal,
    Sign,
)
from agent.cluster.pacemaker.pcs import Pcsd, PcsFailed
from agent.cluster.trust import authority, records, renewal
from agent.cluster.trust.folder import Folder
from agent.cluster.trust.records import SIGNERS, Records, Texts, parting, record_issued
from agent.cluster.trust.token import accepts
from agent.cluster.view import MemberView
from agent.core.errors import Retry, SlipwayError
from agent.core.wait import look_until

Command = Enrol | Guests | Ready | Renew | DeviceCertificate
COMMAND: TypeAdapter[Command] = TypeAdapter(Annotated[Command, Field(discriminator="command")])
ONLINE_SECONDS = 60.0
POLL_SECONDS = 1.0

REPLACED = Answer(status=403, error="another server has replaced this node")

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Member:
    """Handles the endpoint's commands.

    Attributes:
        look: Reads the current membership.
        clashes: Describes the guests of a node whose names the cluster already uses; see
            agent.guests.definitions.clash.
    """

    folder: Folder
    pcsd: Pcsd
    shared: Texts
    look: Callable[[], MemberView]
    lock: Path = FILE
    signer: Path = call.SIGNER
    clashes: Callable[[str, Mapping[str, str]], Sequence[str]] = lambda node, guests: ()

    def answer(self, line: bytes) -> Answer:
        """Run one command. Raises SlipwayError."""
        command = COMMAND.validate_json(line)
        match command:
            case Enrol():
                return self._enrol(command)
            case Guests():
                return self._guests(command)
            case Ready():
                return self._ready(command)
            case Renew():
                return self._renew(command)
            case DeviceCertificate():
                return self._device_certificate(command)

    def _enrol(self, request: Enrol) -> Answer:
        view = self.look()
        texts = self.shared.texts()
        known = Records(texts)
        if elsewhere := decide.may_sign(view, known):
            return elsewhere
        if request.node in parting(texts):
            raise Retry(f"{request.node} is still leaving the cluster")
        decision = decide.enrol(view, known, request, time.time())
        if isinstance(decision, Answer):
            log.warning("%s: %s", request.node, decision.error)
            return decision
        if not records.consume(self.shared, request.id, decision):
            log.warning("%s: its token was used by another server", request.node)
            return decide.REFUSED
        return self._sign(request.node, request.addresses, request.key)

    def _guests(self, request: Guests) -> Answer:
        record = Records(self.shared.texts()).tokens().get(request.id)
        if not accepts(record, request.secret, request.node, time.time()):
            return decide.REFUSED
        found = self.clashes(request.node, request.guests)
        return Answer(status=409, error="; ".join(found)) if found else Answer()

    def _ready(self, request: Ready) -> Answer:
        certificate = self._own(request.certificate)
        node = authority.node_name(certificate)
        digest = authority.key_digest(_public_key(certificate))
        if Records(self.shared.texts()).replaced(node, certificate.serial_number, digest):
            return REPLACED
        before = self.look()
        if elsewhere := decide.may_add(before):
            return elsewhere
        with add_lock(self.shared, before.own, file=self.lock):
            view = self.look()
            known = Records(self.shared.texts())
            decision = decide.may_add(view) or decide.ready(view, known, request.id, node, digest)
            if isinstance(decision, Answer):
                log.warning("%s: %s", node, decision.error)
                return decision
            if decision:
                try:
                    self._add(view, certificate, request.pcsd_token)
                except PcsFailed as error:
                    # An authenticated node may see the reason.
                    raise Retry(f"pcs could not add {node}: {error.message}") from error
                log.info("%s is a member now", node)
            enrolment = known.enrolment(request.id)
            if enrolment and enrolment.node == node:
                records.finish(self.shared, request.id)
                # Revoke the certificates of the server that previously had this name.
                records.revoke(self.shared, known.earlier(node, certificate.serial_number, digest))
        return self._share_key(known, node, request.certificate)

    def _renew(self, request: Renew) -> Answer:
        certificate = self._own(request.certificate)
        node = authority.node_name(certificate)
        view = self.look()
        known = Records(self.shared.texts())
        if elsewhere := decide.may_sign(view, known):
            return elsewhere
        if node not in view.members:
            return Answer(status=403, error=f"{node} is not a member")
        digest = authority.key_digest(_public_key(certificate))
        if known.replaced(node, certificate.serial_number, digest):
            return REPLACED
        key = authority.public_pem(_public_key(certificate))
        made = self._sign(node, list(known.addresses(certificate)), key)
        shared = self._share_key(known, node, request.certificate)
        return made.model_copy(update={"authority": shared.authority})

    def _device_certificate(self, request: DeviceCertificate) -> Answer:
        certificate = qdevice_certificates.answer(request.which, self.folder)
        return Answer(certificate=certificate)

    def _sign(self, node: str, addresses: list[str], key: str) -> Answer:
        made = call.call(self.signer, Sign(node=node, addresses=addresses, key=key))
        if made.certificate:
            record_issued(self.shared, authority.load_certificate(made.certificate))
        return made

    def _add(self, view: MemberView, certificate: x509.Certificate, pcsd_token: str) -> None:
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
            qdevice_certificates.introduce(self.pcsd, view.device)
        self.pcsd.add_node(node, addresses)
        self._wait_online(node)

    def _wait_online(self, node: str) -> None:
        if not look_until(bool, lambda: node in self.look().online, ONLINE_SECONDS, POLL_SECONDS):
            raise Retry(f"{node} was added but is not online yet")

    def _share_key(self, known: Records, node: str, certificate: str) -> Answer:
        if node in known.signers() or len(known.signers()) >= SIGNERS:
            return Answer()
        own = renewal.signs(self.folder, known)
        return call.call(self.signer, Seal(certificate=certificate)) if own else Answer()

    def _own(self, pem: str) -> x509.Certificate:
        """Parse a certificate, and verify that this cluster's CA issued it. Raises SlipwayError."""
        certificate = authority.load_certificate(pem)
        issuer = authority.load_certificate(self.folder.authority.read_text())
        authority.check_issued(certificate, issuer)
        return certificate


def guarded(answer: Callable[[bytes], Answer], line: bytes) -> Answer:
    """Run a command, and turn errors into responses that reveal no details to the client."""
    try:
        return answer(line)
    except Retry as error:
        log.warning("%s", error.message)
        return Answer(status=503, error=error.message)
    except (SlipwayError, ValueError, OSError):
        log.exception("the command failed")
        return Answer(status=503, error="the member could not handle the request; see its journal")


def _public_key(certificate: x509.Certificate) -> ec.EllipticCurvePublicKey:
    key = certificate.public_key()
    if not isinstance(key, ec.EllipticCurvePublicKey):
        raise SlipwayError("the certificate's key is not a P-256 key")
    return key
