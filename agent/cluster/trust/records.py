"""The cluster's records about tokens and certificates, and the list of all records in the CIB.

| name | value | exists |
|---|---|---|
| `token-ID` | see agent.cluster.trust.token | until the token is used, revoked or expired |
| `used-ID` | node, digest of its key, expiry, mode | from enrolment until the node is a member |
| `issued-SERIAL` | node, expiry, key digest | until the certificate expires |
| `revoked-SERIAL` | time of revocation, expiry | until the certificate expires |
| `signer-NODE` | flag | while the node has the CA's key |
| `authority` | PEM on one line | after the first CA was replaced |
| `renew-NODE`, `renewed-NODE` | see agent.cluster.trust.renewal | during a renewal |
| `serving-NODE`, `served-NODE` | see agent.cluster.trust.server_certificate | during a request |
| `links-NODE` | see agent.cluster.readdress | until the node has its new certificate |
| `tokens-NODE` | see agent.cluster.pcsd_token_rotation | until its pcsd token is distributed |
| `revocations` | the signed list, PEM on one line | after the first removal |
| `rotation` | a counter of removals | after the first removal |
| `guest-KEY__N` | node, digests; see agent.guests.definitions | while the guest is defined |
| `copies-NODE` | flag | while the node needs copies of definitions |
| `firmware-KEY` | version of the firmware state | for an HA-managed VM with UEFI or a TPM |
| `behind-NODE` | guest keys | while the node requests firmware state |
| `replica-KEY` | interval, nodes; see agent.guests.replication | while the job exists |
| `replicated-KEY__NODE` | result of the last run | while the job exists |
| `disks-KEY` | source, datasets | from the first run until the job is removed |
| `ahead-KEY__NODE` | two times, datasets | after a failover, until the newer disks are deleted |
| `backup-certificate` | PEM on one line | after `slipway backup key` |
| `schedule-NAME` | a backup schedule | until it is removed |
| `ssh-NODE` | public keys for replication | while the node takes part in a job |
| `maintenance-NODE` | see agent.guests.maintenance | from `slipway maintenance on` to `off` |
| `leaving-NODE` | a time | from the node's shutdown to its next boot |
| `moved-KEY` | the guest's home node | until the guest has returned |
| `arriving-KEY` | node, container metadata | until that node has taken the container over |
| `rule-KEY` | `stop` or `move` | after `slipway maintenance rule` |
| `upgrade`, `upgrade-NODE` | see agent.upgrade.model | after `slipway upgrade start` |
| `parting-NODE` | flag | from the node's request to leave until its removal |
| `membership` | see agent.cluster.pacemaker.guard | after the first write |
| `add-lock` | see agent.cluster.membership_lock | during a change of the membership |

Serial numbers are hexadecimal, and times are seconds since 1970.
"""

from __future__ import annotations

import re
import time
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from agent.cluster.store.backend import RecordStore
from agent.cluster.trust.authority import key_digest, node_addresses, node_name
from agent.cluster.trust.token import SHA256, TokenRecord
from agent.core.errors import SlipwayError
from agent.core.field_types import NODE_NAME

PARTING, LINKS = "parting-", "links-"
# This many members keep the CA's key. If fewer have it, other members fetch it immediately.
SIGNERS = 3
# How long a node that has its certificate may take to become a member.
OPEN_SECONDS = 7 * 86400
_USED = re.compile(rf"({NODE_NAME}):({SHA256}):([0-9]+):(new|replace)")


@dataclass(frozen=True)
class PendingEnrolment:
    """A token that was exchanged for a certificate by a node that is not a member yet."""

    node: str
    key_digest: str
    expires: int
    replace: bool

    def __str__(self) -> str:
        mode = "replace" if self.replace else "new"
        return f"{self.node}:{self.key_digest}:{self.expires}:{mode}"

    @classmethod
    def parse(cls, text: str) -> PendingEnrolment:
        """Parse a `used-ID` record. Raises SlipwayError."""
        match = _USED.fullmatch(text)
        if not match:
            raise SlipwayError("the record of an enrolment is damaged")
        return cls(match[1], match[2], int(match[3]), match[4] == "replace")


@dataclass(frozen=True)
class IssuedCertificate:
    """A certificate that was issued to a node.

    `ends` is its expiry. `key` is the digest of the node's key, and is empty in records of 0.1.0.
    """

    serial: int
    node: str
    ends: int
    key: str = ""


@dataclass(frozen=True)
class Revocation:
    """A revoked certificate. Times are seconds since 1970."""

    serial: int
    since: int
    ends: int


@dataclass(frozen=True)
class TrustRecords:
    """A snapshot of all records, as read from the CIB."""

    texts: Mapping[str, str]

    def tokens(self) -> dict[str, TokenRecord]:
        """Return the tokens that are not used up, by id. Damaged records are skipped."""
        return {
            record.id: record for record in map(_record, self._under("token-").values()) if record
        }

    def enrolment(self, token_id: str) -> PendingEnrolment | None:
        """The enrolment that a token was exchanged for."""
        text = self.texts.get(f"used-{token_id}")
        return PendingEnrolment.parse(text) if text else None

    def enrolments(self) -> dict[str, PendingEnrolment]:
        """All open enrolments by their tokens' ids."""
        return {id: PendingEnrolment.parse(text) for id, text in self._under("used-").items()}

    def certificates(self) -> tuple[IssuedCertificate, ...]:
        """Certificates that were issued and not revoked."""
        parted = ((s, [*text.split(":"), ""]) for s, text in self._under("issued-").items())
        return tuple(
            IssuedCertificate(int(s, 16), part[0], int(part[1]), part[2]) for s, part in parted
        )

    def earlier(self, node: str, serial: int, key: str) -> tuple[IssuedCertificate, ...]:
        """Return the certificates of the server that this one has replaced under the same name."""
        own = (each for each in self.certificates() if each.node == node)
        return tuple(each for each in own if each.serial != serial and each.key != key)

    def replaced(self, node: str, serial: int, key: str) -> bool:
        """Return whether another server has replaced this one under the same node name."""
        own = [each for each in self.certificates() if each.node == node]
        return bool(own) and not any(each.serial == serial or each.key == key for each in own)

    def abandoned(
        self, enrolment: PendingEnrolment, members: Collection[str]
    ) -> tuple[IssuedCertificate, ...]:
        """Return the certificates of a server that enrolled but did not become a member."""
        own = [each for each in self.certificates() if each.node == enrolment.node]
        # A replaced member's certificates are revoked only when the new server has joined.
        waits = any(each.key not in (enrolment.key_digest, "") for each in own)
        if enrolment.node in members and not waits:
            return ()
        return tuple(each for each in own if each.key == enrolment.key_digest)

    def revocations(self) -> tuple[Revocation, ...]:
        """Revoked certificates, by serial number."""
        parted = ((serial, text.split(":")) for serial, text in self._under("revoked-").items())
        revoked = (Revocation(int(s, 16), int(part[0]), int(part[1])) for s, part in parted)
        return tuple(sorted(revoked, key=lambda revocation: revocation.serial))

    def signers(self) -> tuple[str, ...]:
        """Return the members that have the CA's key."""
        return tuple(sorted(self._under("signer-")))

    def addresses(self, certificate: x509.Certificate) -> tuple[str, ...]:
        """Return the addresses for a member's next certificate: the requested or current ones."""
        text = self.texts.get(LINKS + node_name(certificate))
        return tuple(text.split()) if text else node_addresses(certificate)

    def revocation_list(self) -> str:
        """The signed list of revoked certificates, PEM; empty when there never was one."""
        return self.texts.get("revocations", "").replace("|", "\n")

    def rotation(self) -> int:
        """The number of the last rotation of keys."""
        return int(self.texts.get("rotation", "0"))

    def outdated(self, now: float) -> tuple[str, ...]:
        """Return the names of the expired records."""
        tokens = [f"token-{r.id}" for r in self.tokens().values() if r.expires <= now]
        used = [f"used-{id}" for id, e in self.enrolments().items() if e.expires <= now]
        issued = [f"issued-{c.serial:x}" for c in self.certificates() if c.ends <= now]
        revoked = [f"revoked-{r.serial:x}" for r in self.revocations() if r.ends <= now]
        return (*tokens, *used, *issued, *revoked)

    def _under(self, prefix: str) -> dict[str, str]:
        return {
            name.removeprefix(prefix): text
            for name, text in self.texts.items()
            if name.startswith(prefix)
        }


def find_leaving_members(texts: Mapping[str, str]) -> frozenset[str]:
    """Return the members that have requested to leave and are not fully removed yet."""
    return frozenset(name.removeprefix(PARTING) for name in texts if name.startswith(PARTING))


def consume_token(shared: RecordStore, token_id: str, enrolment: PendingEnrolment) -> bool:
    """Use up a token for this node and key, and return whether that succeeded.

    It also succeeds if the same node and key used the token before. Of several concurrent attempts
    in the cluster, exactly one succeeds.
    """
    name = f"used-{token_id}"
    if shared.create(name, str(enrolment)):
        return True
    now = shared.texts().get(name)
    if now is None:
        return False
    owner = PendingEnrolment.parse(now)
    return (owner.node, owner.key_digest) == (enrolment.node, enrolment.key_digest)


def record_issued(
    shared: RecordStore, certificate: x509.Certificate, node: x509.Certificate | None = None
) -> None:
    """Record a certificate, so that it can be revoked.

    For a server-only certificate, `node` is the node certificate with which it is revoked.
    """
    own = node or certificate
    ends, key = int(certificate.not_valid_after_utc.timestamp()), own.public_key()
    digest = key_digest(key) if isinstance(key, ec.EllipticCurvePublicKey) else ""
    text = f"{node_name(own)}:{ends}:{digest}"
    shared.replace(f"issued-{certificate.serial_number:x}", text)


def revoke_certificates(shared: RecordStore, certificates: Iterable[IssuedCertificate]) -> None:
    """Record certificates as revoked. Idempotent."""
    now = int(time.time())
    for each in certificates:
        shared.create(f"revoked-{each.serial:x}", f"{now}:{each.ends}")
        shared.delete(f"issued-{each.serial:x}")


def delete_token_records(shared: RecordStore, token_id: str) -> None:
    """Delete a token's records after its node has joined.

    The `used` record is deleted last, because without it the token could be used again.
    """
    shared.delete(f"token-{token_id}")
    shared.delete(f"used-{token_id}")


def delete_expired_records(
    shared: RecordStore, now: float, members: Collection[str] | None = None
) -> int:
    """Delete expired records, and return their number.

    If `members` is given, also revoke the certificates of servers that did not join in time.
    """
    known = TrustRecords(shared.texts())
    for enrolment in known.enrolments().values() if members is not None else ():
        if enrolment.expires <= now:
            revoke_certificates(shared, known.abandoned(enrolment, members or ()))
    names = known.outdated(now)
    for name in names:
        shared.delete(name)
    return len(names)


def pem_to_one_line(pem: str) -> str:
    """Encode PEM text for a record, because XML attributes do not preserve line breaks."""
    return pem.replace("\n", "|")


def _record(text: str) -> TokenRecord | None:
    try:
        return TokenRecord.parse(text)
    except SlipwayError:
        return None
