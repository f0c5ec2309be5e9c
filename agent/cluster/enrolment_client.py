"""The client with which a node calls the members' enrolment endpoints.

A member's CA is verified against the token before anything is sent. Each call tries all known
members once. A transient failure raises `TransientError`; one that needs an operator raises
`OperatorRequiredError`.
"""

from __future__ import annotations

import datetime
import email.utils
import http.client
import socket
import ssl
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from cryptography import x509
from pydantic import ValidationError

from agent.cluster.enrolment_protocol import MAXIMUM_BYTES, EnrolmentMessage, EnrolmentResponse
from agent.cluster.trust import authority
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import OperatorRequiredError, SlipwayError, TransientError
from agent.core.http_session import create_session
from agent.core.tls_client import create_client_context

CONNECT_SECONDS = 5.0
# Adding a node takes up to two minutes, and other nodes may be ahead in the queue.
ANSWER_SECONDS = 420.0
# TCP keepalive detects a dead member within half a minute, even while a response is pending: idle
# seconds before the first probe, seconds between probes, and their number.
KEEP_ALIVE = (
    (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1),
    (socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 10),
    (socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 5),
    (socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 4),
)
# Pacemaker and certificates both need clocks that agree; certificates are back-dated one hour.
CLOCK_DIFFERENCE = datetime.timedelta(minutes=5)
# OpenSSL's verification errors X509_V_ERR_CERT_NOT_YET_VALID and _HAS_EXPIRED.
DATE_ERRORS = (9, 10)
# OpenSSL's X509_V_FLAG_NO_CHECK_TIME, for which Python has no name.
NO_CHECK_TIME = 0x200000
REFUSED = (400, 401, 403, 409, 413)
GUESTS = "/v1/guests"
GUESTS_HINT = (
    "rename one of the two guests first. For a VM: virsh domrename OLD NEW. For a container: "
    "slipway container clone OLD NEW, then remove OLD"
)


class _UnusableMemberError(Exception):
    """This member cannot be used. The message gives the reason."""


class ClusterWithoutQuorumError(TransientError):
    """The cluster has no quorum, and may be waiting for this node."""


def _now() -> datetime.datetime:
    return datetime.datetime.now(datetime.UTC)


@dataclass
class EnrolmentClient:
    """The members' enrolment endpoints (HOST:PORT), and the fingerprint of their CA."""

    addresses: Sequence[str]
    fingerprint: str
    folder: ClusterStateDir
    now: Callable[[], datetime.datetime] = field(default=_now)

    def ask(
        self, path: str, message: EnrolmentMessage, *, identified: bool = False
    ) -> EnrolmentResponse:
        """Send a request to the first member that can handle it.

        With `identified`, present this node's certificate.

        Raises:
            TransientError: No member handled the request. The message lists their reasons.
            ClusterWithoutQuorumError: A member reported that the cluster has no quorum.
            Unknown: A member does not support the request.
            OperatorRequiredError: A member rejected the request permanently.
        """
        waiting = list(self.addresses)
        asked: list[str] = []
        reasons: list[str] = []
        quorate = True
        while waiting:
            address = waiting.pop(0)
            asked.append(address)
            try:
                answer = self._ask_one(address, path, message, identified)
            except _UnusableMemberError as error:
                reasons.append(f"{address}: {error}")
                continue
            if answer.status == 200:
                return answer
            reasons.append(f"{address}: {answer.error}")
            quorate = quorate and answer.quorate
            if answer.status == 404:
                raise OperatorRequiredError(
                    f"{address} does not support the request", hint=_hint(answer)
                )
            if answer.status in REFUSED:
                hint = GUESTS_HINT if path == GUESTS and answer.status == 409 else _hint(answer)
                raise OperatorRequiredError(f"{address} refuses: {answer.error}", hint=hint)
            if answer.leader and answer.leader not in asked:
                waiting = [answer.leader, *(a for a in waiting if a != answer.leader)]
        raise (
            TransientError("; ".join(reasons))
            if quorate
            else ClusterWithoutQuorumError("; ".join(reasons))
        )

    def read_clock_offset(self) -> datetime.timedelta:
        """Return how far the cluster's time is ahead of this node's clock. Raises TransientError.

        The member's certificate must be from the token's CA. Its dates are not checked, because
        this node's clock may be wrong.
        """
        reasons = []
        for address in self.addresses:
            try:
                found, _ = self._fetch_own_authority(address)
                _, date = fetch_authority(address, authority.to_pem(found))
            except _UnusableMemberError as error:
                reasons.append(f"{address}: {error}")
                continue
            if date:
                return date - self.now()
            reasons.append(f"{address}: its answer has no date")
        raise TransientError("; ".join(reasons))

    def _ask_one(
        self, address: str, path: str, message: EnrolmentMessage, identified: bool
    ) -> EnrolmentResponse:
        ca = self._check_authority(address)
        own = (str(self.folder.certificate), str(self.folder.key)) if identified else None
        try:
            with create_session(
                (CONNECT_SECONDS, ANSWER_SECONDS), ca=ca, socket_options=KEEP_ALIVE
            ) as session:
                response = session.post(
                    f"https://{address}{path}",
                    data=message.model_dump_json(),
                    headers={"Content-Type": "application/json", "Connection": "close"},
                    cert=own,
                )
        except OSError as error:
            raise _UnusableMemberError(_tls_reason(error, self.now())) from error
        if response.status_code == 404:
            return EnrolmentResponse(status=404)
        try:
            return EnrolmentResponse.model_validate(
                {**response.json(), "status": response.status_code}
            )
        except (ValueError, TypeError, ValidationError) as error:
            raise _UnusableMemberError(
                f"it answered {response.status_code} in a way unknown here"
            ) from error

    def _fetch_own_authority(
        self, address: str
    ) -> tuple[x509.Certificate, datetime.datetime | None]:
        """Return a member's CA certificate, which must match the token, and the member's time."""
        text, date = fetch_authority(address)
        try:
            found = authority.load_certificate(text)
        except SlipwayError as error:
            raise _UnusableMemberError(
                "it is not a member: it shows no certificate of a cluster"
            ) from error
        if authority.fingerprint(found) != self.fingerprint:
            raise _UnusableMemberError(
                "it belongs to another cluster than the token; nothing was sent to it"
            )
        return found, date

    def _check_authority(self, address: str) -> str:
        """Store and return a member's CA if it matches the token and the clocks agree."""
        found, date = self._fetch_own_authority(address)
        if date and abs(date - self.now()) > CLOCK_DIFFERENCE:
            raise _UnusableMemberError(
                f"the clock of this node is {format_clock_offset(self.now() - date)}"
            )
        pem = authority.to_pem(found)
        if self.folder.read(self.folder.authority) != pem:
            self.folder.write(self.folder.authority, pem, secret=False)
        return pem


def fetch_authority(address: str, issuer: str = "") -> tuple[str, datetime.datetime | None]:
    """Return the CA certificate that a member presents, and the member's time.

    `issuer` is the CA (PEM) that must have signed the member's certificate; without it, nothing is
    verified. Raises _UnusableMemberError.
    """
    context = create_client_context(ca=issuer, any_name=True, unverified=not issuer)
    context.verify_flags |= NO_CHECK_TIME
    host, _, port = address.rpartition(":")
    connection = http.client.HTTPSConnection(
        host.strip("[]"), int(port), context=context, timeout=CONNECT_SECONDS
    )
    try:
        connection.request("GET", "/v1/ca", headers={"Connection": "close"})
        response = connection.getresponse()
        text = response.read(MAXIMUM_BYTES).decode("ascii", errors="replace")
        if response.status != http.client.OK:
            raise _UnusableMemberError(f"it answered {response.status}")
        return text, _date(response.getheader("Date"))
    except (OSError, http.client.HTTPException) as error:
        raise _UnusableMemberError(_describe(error)) from error
    finally:
        connection.close()


def format_clock_offset(span: datetime.timedelta) -> str:
    """Format a clock offset, such as "25 hours slow" or "3 days fast"."""
    minutes = abs(span) // datetime.timedelta(minutes=1)
    size, unit = minutes, "minutes"
    for length, name in ((2 * 1440, "days"), (2 * 60, "hours")):
        if minutes >= length:
            size, unit = minutes // (length // 2), name
            break
    direction = "fast" if span > datetime.timedelta() else "slow"
    return f"{size} {unit} {direction}"


def _date(text: str | None) -> datetime.datetime | None:
    try:
        return email.utils.parsedate_to_datetime(text) if text else None
    except ValueError:
        return None


def _tls_reason(error: OSError, now: datetime.datetime) -> str:
    cause: BaseException | None = error
    seen: list[BaseException] = []
    while cause is not None and cause not in seen:
        seen.append(cause)
        if isinstance(cause, ssl.SSLCertVerificationError):
            if cause.verify_code in DATE_ERRORS:
                return (
                    f"{cause.verify_message}: it is {now:%Y-%m-%d %H:%M} UTC here; a clock is wrong"
                )
            return f"its certificate is invalid: {cause.verify_message}"
        inner = [a for a in cause.args if isinstance(a, BaseException)]
        reason = getattr(cause, "reason", None)
        inner += [reason] if isinstance(reason, BaseException) else []
        cause = inner[0] if inner else cause.__cause__ or cause.__context__
    return _describe(seen[-1])


def _describe(error: BaseException) -> str:
    """Describe an error without its errno."""
    return getattr(error, "strerror", None) or str(error) or type(error).__name__


def _hint(answer: EnrolmentResponse) -> str:
    if answer.status == 403:
        return (
            "the token is unknown, expired, revoked, used by another server, or for another "
            "node name; create a new one on a member: slipway token create"
        )
    if answer.status == 409:
        return (
            "choose another name or address; or, for a reinstalled server, create a "
            "token on a member with: slipway token create --node NAME --replace"
        )
    return "both sides may have different versions of Slipway"
