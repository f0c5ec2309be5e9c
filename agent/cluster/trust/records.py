"""What the members remember together about tokens and certificates, as texts in the CIB.

| name | text | from … until |
|---|---|---|
| `token-ID` | see agent.cluster.trust.token | issued … used, revoked or expired |
| `used-ID` | node, digest of its key, expiry, mode | token exchanged … node is a member |
| `issued-SERIAL` | node, end of the certificate, key | certificate signed … it runs out |
| `revoked-SERIAL` | since when, end of the certificate | node removed … it runs out |
| `signer-NODE` | nothing | node has the authority's key … node removed |
| `authority` | PEM in one line | the first one was replaced … |
| `renew-NODE`, `renewed-NODE` | see agent.cluster.trust.renewal | certificate ended … renewed |
| `serving-NODE`, `served-NODE` | see agent.cluster.trust.serving | certificate asked for … taken |
| `links-NODE` | addresses, see agent.cluster.readdress | they change … node is certified |
| `tokens-NODE` | see agent.cluster.rotation | its pcsd refuses a member … it told its token |
| `revocations` | the signed list, PEM in one line | first removal … |
| `rotation` | a number | grows with every removal |
| `guest-KEY__N` | node, digests, see agent.guests.definitions | guest defined … undefined |
| `copies-NODE` | nothing | node needs copies of definitions … has them |
| `firmware-KEY` | a version, see agent.guests.definitions.bundles | VM with UEFI or TPM in HA … |
| `behind-NODE` | keys of VMs | node needs newer firmware state … has it |
| `replica-KEY` | seconds, nodes, see agent.guests.replication | replication added … removed |
| `replicated-KEY__NODE` | how the last run went | the same |
| `disks-KEY` | source, datasets | replicated … replication removed |
| `ahead-KEY__NODE` | two times, datasets | guest started from a replica elsewhere … disks gone |
| `backup-certificate` | PEM in one line | `slipway backup key` … |
| `schedule-NAME` | of backups | begun … ended |
| `ssh-NODE` | public keys for replication | node has a replica or its source … removed |
| `maintenance-NODE` | see agent.guests.maintenance | `slipway maintenance on` … `off` |
| `leaving-NODE` | since when | node goes down … has started again |
| `moved-KEY` | a guest's home | guest moved … is back |
| `arriving-KEY` | node, record | container stopped … taken by that node |
| `rule-KEY` | `stop` or `move` | `slipway maintenance rule` … |
| `upgrade`, `upgrade-NODE` | see agent.upgrade.model | `slipway upgrade start` … |
| `parting-NODE` | nothing | node asks to be removed … removed |
| `membership` | see agent.cluster.pacemaker.guard | first write in a membership … |
| `add-lock` | see agent.cluster.lock | |

Serial numbers are hexadecimal, times are seconds since 1970.
"""

from __future__ import annotations

import re
import time
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Protocol

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from agent.cluster.trust.authority import key_digest, node_addresses, node_name
from agent.cluster.trust.token import SHA256, Record
from agent.core.errors import SlipwayError
from agent.core.values import NODE_NAME

PARTING, LINKS = "parting-", "links-"
# So many members keep the authority's key. With fewer, others get it at once.
SIGNERS = 3
# How long a node that has its certificate may take to become a member.
OPEN_SECONDS = 7 * 86400
_USED = re.compile(rf"({NODE_NAME}):({SHA256}):([0-9]+):(new|replace)")


class Texts(Protocol):
    """A place for texts that all members share; agent.cluster.pacemaker.cib.Cib is one."""

    def texts(self) -> dict[str, str]:
        """All texts by name."""

    def create(self, name: str, text: str) -> bool:
        """Write a new text; False when the name exists."""

    def compare_and_swap(self, name: str, expected: str | None, text: str) -> bool:
        """Write a record only if its text is `expected`; None means that it must not exist."""

    def replace(self, name: str, text: str) -> None:
        """Write a text, new or not."""

    def delete(self, name: str, text: str | None = None) -> None:
        """Delete a text; with `text` only if it is still this one."""


@dataclass(frozen=True)
class Enrolment:
    """A token that was exchanged for a certificate by a node that is not a member yet."""

    node: str
    key_digest: str
    expires: int
    replace: bool

    def __str__(self) -> str:
        mode = "replace" if self.replace else "new"
        return f"{self.node}:{self.key_digest}:{self.expires}:{mode}"

    @classmethod
    def parse(cls, text: str) -> Enrolment:
        """From its text. Raises SlipwayError."""
        match = _USED.fullmatch(text)
        if not match:
            raise SlipwayError("the record of an enrolment is damaged")
        return cls(match[1], match[2], int(match[3]), match[4] == "replace")


@dataclass(frozen=True)
class Certificate:
    """A certificate that was issued to a node. ends: seconds since 1970; key: the digest of the
    node's key, empty in records of the first version.
    """

    serial: int
    node: str
    ends: int
    key: str = ""


@dataclass(frozen=True)
class Revocation:
    """A certificate that does not count any more. Times are seconds since 1970."""

    serial: int
    since: int
    ends: int


@dataclass(frozen=True)
class Records:
    """A view of all records at one moment. texts: as read from the CIB."""

    texts: Mapping[str, str]

    def tokens(self) -> dict[str, Record]:
        """Tokens that were not used up yet, by id; damaged ones are left out."""
        return {
            record.id: record for record in map(_record, self._under("token-").values()) if record
        }

    def enrolment(self, token_id: str) -> Enrolment | None:
        """The enrolment that a token was exchanged for."""
        text = self.texts.get(f"used-{token_id}")
        return Enrolment.parse(text) if text else None

    def enrolments(self) -> dict[str, Enrolment]:
        """All open enrolments by their tokens' ids."""
        return {id: Enrolment.parse(text) for id, text in self._under("used-").items()}

    def certificates(self) -> tuple[Certificate, ...]:
        """Certificates that were issued and not revoked."""
        parted = ((s, [*text.split(":"), ""]) for s, text in self._under("issued-").items())
        return tuple(Certificate(int(s, 16), part[0], int(part[1]), part[2]) for s, part in parted)

    def earlier(self, node: str, serial: int, key: str) -> tuple[Certificate, ...]:
        """Certificates that a machine had which this one has replaced, by its certificate."""
        own = (each for each in self.certificates() if each.node == node)
        return tuple(each for each in own if each.serial != serial and each.key != key)

    def replaced(self, node: str, serial: int, key: str) -> bool:
        """Whether another machine is this node now: its certificates alone are known."""
        own = [each for each in self.certificates() if each.node == node]
        return bool(own) and not any(each.serial == serial or each.key == key for each in own)

    def abandoned(self, enrolment: Enrolment, members: Collection[str]) -> tuple[Certificate, ...]:
        """Certificates of a machine that has a token's, and has not become a member."""
        own = [each for each in self.certificates() if each.node == enrolment.node]
        # Those of a member that is replaced go when the new machine has taken its place.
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
        """Members that have the authority's key."""
        return tuple(sorted(self._under("signer-")))

    def addresses(self, certificate: x509.Certificate) -> tuple[str, ...]:
        """What a member's next certificate is for: the same, unless they change."""
        text = self.texts.get(LINKS + node_name(certificate))
        return tuple(text.split()) if text else node_addresses(certificate)

    def revocation_list(self) -> str:
        """The signed list of revoked certificates, PEM; empty when there never was one."""
        return self.texts.get("revocations", "").replace("|", "\n")

    def rotation(self) -> int:
        """The number of the last rotation of keys."""
        return int(self.texts.get("rotation", "0"))

    def outdated(self, now: float) -> tuple[str, ...]:
        """Names of the texts whose time is over."""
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


def parting(texts: Mapping[str, str]) -> frozenset[str]:
    """Members that want to leave, or whose leaving is not over. texts: Slipway's in the CIB."""
    return frozenset(name.removeprefix(PARTING) for name in texts if name.startswith(PARTING))


def consume(shared: Texts, token_id: str, enrolment: Enrolment) -> bool:
    """Use a token up for this node and key.

    True also when the same node with the same key has done so before; of several that try at
    once one alone succeeds, in the whole cluster.
    """
    name = f"used-{token_id}"
    if shared.create(name, str(enrolment)):
        return True
    now = shared.texts().get(name)
    if now is None:
        return False
    owner = Enrolment.parse(now)
    return (owner.node, owner.key_digest) == (enrolment.node, enrolment.key_digest)


def record_issued(
    shared: Texts, certificate: x509.Certificate, node: x509.Certificate | None = None
) -> None:
    """Remember a certificate, so that it can be revoked. node: the machine's own, with which it
    goes, unless it is this.
    """
    own = node or certificate
    ends, key = int(certificate.not_valid_after_utc.timestamp()), own.public_key()
    digest = key_digest(key) if isinstance(key, ec.EllipticCurvePublicKey) else ""
    text = f"{node_name(own)}:{ends}:{digest}"
    shared.replace(f"issued-{certificate.serial_number:x}", text)


def revoke(shared: Texts, certificates: Iterable[Certificate]) -> None:
    """Have every member refuse these. Safe to repeat."""
    now = int(time.time())
    for each in certificates:
        shared.create(f"revoked-{each.serial:x}", f"{now}:{each.ends}")
        shared.delete(f"issued-{each.serial:x}")


def finish(shared: Texts, token_id: str) -> None:
    """The node is a member: its token has done its work. The mark goes last, as a token
    without a mark could be used again.
    """
    shared.delete(f"token-{token_id}")
    shared.delete(f"used-{token_id}")


def purge(shared: Texts, now: float, members: Collection[str] | None = None) -> int:
    """Delete what is out of date; gives how many texts. members: then machines that have not become
    one in time lose their certificates, too.
    """
    known = Records(shared.texts())
    for enrolment in known.enrolments().values() if members is not None else ():
        if enrolment.expires <= now:
            revoke(shared, known.abandoned(enrolment, members or ()))
    names = known.outdated(now)
    for name in names:
        shared.delete(name)
    return len(names)


def one_line(pem: str) -> str:
    """PEM text as `revocations` keeps it: an attribute of XML has no line ends."""
    return pem.replace("\n", "|")


def _record(text: str) -> Record | None:
    try:
        return Record.parse(text)
    except SlipwayError:
        return None
