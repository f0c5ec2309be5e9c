"""The cluster's records about tokens and certificates. Times are seconds since 1970."""

from __future__ import annotations

import re
import time
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.records import Transaction
from agent.cluster.trust.authority import key_digest, node_addresses, node_name
from agent.cluster.trust.token import SHA256, TokenRecord
from agent.core.errors import SlipwayError
from agent.core.field_types import NODE_NAME

# This many members keep the CA's key. If fewer have it, other members fetch it immediately.
SIGNERS = 3
# How long a node that has its certificate may take to become a member.
OPEN_SECONDS = 7 * 86400
_USED = re.compile(rf"({NODE_NAME}):({SHA256}):([0-9]+):(new|replace)")
_SERIAL = re.compile(r"[0-9a-f]+")
# The expiry of a revocation whose record is damaged.
_NEVER = 2**63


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

    `ends` is its expiry. `key` is the digest of the node's key, if the record has that field.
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


def _parse_issued(text: str) -> tuple[str, int, str]:
    node, ends, key, *_ = (*text.split(":"), "")
    return node, int(ends), key


def _parse_revoked(text: str) -> tuple[int, int]:
    since, ends, *_ = text.split(":")
    return int(since), int(ends)


def _join_fields(fields: Iterable[object]) -> str:
    return ":".join(map(str, fields))


JOIN_TOKENS = registry.JOIN_TOKENS.with_codec(TokenRecord.parse)
ENROLMENTS = registry.ENROLMENTS.with_codec(PendingEnrolment.parse)
_ISSUED = registry.ISSUED_CERTIFICATES.with_codec(_parse_issued, _join_fields)
_REVOKED = registry.REVOKED_CERTIFICATES.with_codec(_parse_revoked, _join_fields)


@dataclass(frozen=True)
class TrustRecords:
    """A snapshot of all records, as read from the CIB."""

    texts: Mapping[str, str]

    def tokens(self) -> dict[str, TokenRecord]:
        """Return the tokens that are not used up, by id. Damaged records are skipped."""
        return {record.id: record for record in JOIN_TOKENS.read_all(self.texts).values()}

    def enrolment(self, token_id: str) -> PendingEnrolment | None:
        """The enrolment that a token was exchanged for."""
        return ENROLMENTS[token_id].read(self.texts)

    def enrolments(self) -> dict[str, PendingEnrolment]:
        """All open enrolments by their tokens' ids."""
        return ENROLMENTS.read_all(self.texts)

    def certificates(self) -> tuple[IssuedCertificate, ...]:
        """Certificates that were issued and not revoked."""
        found = _ISSUED.read_all(self.texts)
        return tuple(
            IssuedCertificate(int(serial, 16), *found[serial])
            for serial in filter(_SERIAL.fullmatch, found)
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
        """Revoked certificates, by serial number. One whose record is damaged stays revoked."""
        revoked = (
            Revocation(int(serial, 16), *(_REVOKED[serial].read(self.texts) or (0, _NEVER)))
            for serial in filter(_SERIAL.fullmatch, _REVOKED.list_keys(self.texts))
        )
        return tuple(sorted(revoked, key=lambda revocation: revocation.serial))

    def signers(self) -> tuple[str, ...]:
        """Return the members that have the CA's key."""
        return tuple(sorted(registry.SIGNERS.list_keys(self.texts)))

    def addresses(self, certificate: x509.Certificate) -> tuple[str, ...]:
        """Return the addresses for a member's next certificate: the requested or current ones."""
        requested = registry.REQUESTED_ADDRESSES[node_name(certificate)].read(self.texts)
        return requested or node_addresses(certificate)

    def revocation_list(self) -> str:
        """The signed list of revoked certificates, PEM; empty when there never was one."""
        return registry.REVOCATION_LIST.read(self.texts) or ""

    def rotation(self) -> int:
        """The number of the last rotation of keys."""
        return registry.KEY_ROTATION.read(self.texts) or 0

    def outdated(self, now: float) -> tuple[str, ...]:
        """Return the names of the expired records."""
        tokens = [JOIN_TOKENS[r.id].name for r in self.tokens().values() if r.expires <= now]
        used = [ENROLMENTS[id].name for id, e in self.enrolments().items() if e.expires <= now]
        issued = [_ISSUED[f"{c.serial:x}"].name for c in self.certificates() if c.ends <= now]
        revoked = [_REVOKED[f"{r.serial:x}"].name for r in self.revocations() if r.ends <= now]
        return (*tokens, *used, *issued, *revoked)


def find_leaving_members(texts: Mapping[str, str]) -> frozenset[str]:
    """Return the members that have requested to leave and are not fully removed yet."""
    return frozenset(registry.LEAVE_REQUESTS.list_keys(texts))


def consume_token(shared: RecordStore, token_id: str, enrolment: PendingEnrolment) -> bool:
    """Use up a token for this node and key, and return whether that succeeded.

    It also succeeds if the same node and key used the token before. Of several concurrent attempts
    in the cluster, exactly one succeeds.
    """
    record = ENROLMENTS[token_id]
    if record.create(shared, enrolment):
        return True
    owner = record.read(shared.texts())
    if owner is None:
        return False
    return (owner.node, owner.key_digest) == (enrolment.node, enrolment.key_digest)


def record_issued(
    shared: RecordStore, certificate: x509.Certificate, node: x509.Certificate | None = None
) -> None:
    """Record a certificate, so that it can be revoked.

    For a server-only certificate, `node` is the node certificate with which it is revoked.
    """
    change = Transaction()
    add_issued(change, certificate, node)
    change.commit(shared)


def add_issued(
    change: Transaction, certificate: x509.Certificate, node: x509.Certificate | None = None
) -> None:
    """Add a certificate's record to a transaction; see `record_issued`."""
    own = node or certificate
    ends, key = int(certificate.not_valid_after_utc.timestamp()), own.public_key()
    digest = key_digest(key) if isinstance(key, ec.EllipticCurvePublicKey) else ""
    change.write(_ISSUED[f"{certificate.serial_number:x}"], (node_name(own), ends, digest))


def revoke_certificates(shared: RecordStore, certificates: Iterable[IssuedCertificate]) -> None:
    """Record certificates as revoked. Idempotent."""
    now = int(time.time())
    for each in certificates:
        _REVOKED[f"{each.serial:x}"].create(shared, (now, each.ends))
        _ISSUED[f"{each.serial:x}"].delete(shared)


def delete_token_records(shared: RecordStore, token_id: str) -> None:
    """Delete a token's records, after its node has joined or to revoke it.

    The `used` record is deleted last, because without it the token could be used again.
    """
    JOIN_TOKENS[token_id].delete(shared)
    ENROLMENTS[token_id].delete(shared)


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
    Transaction(dict.fromkeys(names)).commit(shared)
    return len(names)
