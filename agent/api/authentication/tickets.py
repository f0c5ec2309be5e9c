"""Tickets: a member's signed statement that a user has logged in.

A ticket is a JSON Web Token after the prefix of Proxmox VE's tickets. Each member signs with its
own node key, whose public key is the token's key ID, so members share no secret.
"""

from __future__ import annotations

import secrets
from dataclasses import dataclass
from functools import lru_cache

import jwt
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from jwt.utils import base64url_decode, base64url_encode

from agent.access.withdrawal.model import MAX_LOGIN_SECONDS
from agent.api.authentication import keys, records
from agent.api.authentication.model import hash_text
from agent.cluster.trust.authority import key_digest

PREFIX = "PVE:"
LIFETIME_SECONDS = 7200
CLOCK_SKEW_SECONDS = 300
MAX_CHARACTERS = 1024
ALGORITHM = "ES256"
# Separates tickets from anything else that the node key signs.
AUDIENCE = "slipway-api"


@dataclass(frozen=True)
class Ticket:
    """A login. A renewal keeps the random `session`, and the time at which it `began`."""

    user: str
    issued: int
    session: str
    began: float

    @property
    def csrf_token(self) -> str:
        """The CSRF token. It survives a renewal, as proxmoxer then sends the old cookie once."""
        return hash_text(f"csrf:{self.session}")


def start_session(user: str, now: float) -> Ticket:
    """Return the first ticket of a login."""
    return Ticket(user, int(now), secrets.token_hex(16), now)


def sign_ticket(ticket: Ticket) -> str:
    """Return the text that the client gets. Raises SlipwayError or OSError."""
    key = keys.read_signing_key()
    public = key.public_key().public_bytes(Encoding.X962, PublicFormat.CompressedPoint)
    claims = {"aud": AUDIENCE, "sub": ticket.user, "iat": ticket.issued, "sid": ticket.session}
    claims["auth_time"] = ticket.began
    return PREFIX + jwt.encode(claims, key, ALGORITHM, {"kid": base64url_encode(public).decode()})


def verify_ticket(text: str, now: float) -> Ticket | None:
    """Return the ticket, if a member has signed it and its login has not ended.

    Raises SlipwayError or OSError.
    """
    if len(text) > MAX_CHARACTERS or not text.startswith(PREFIX):
        return None
    try:
        ticket, signer = _check_signature(text.removeprefix(PREFIX))
    except (ValueError, jwt.InvalidTokenError):
        return None
    # Anyone can sign with a key of their own, so the claims mean nothing before this check.
    if not records.is_member_key(signer):
        if signer != key_digest(keys.read_signing_key().public_key()):
            return None
    is_current = -CLOCK_SKEW_SECONDS <= now - ticket.issued < LIFETIME_SECONDS
    if not is_current or now - ticket.began >= MAX_LOGIN_SECONDS:
        return None
    return None if records.explain_withdrawal(ticket.user, ticket.began) else ticket


@lru_cache(maxsize=1024)
def _check_signature(token: str) -> tuple[Ticket, str]:
    """Return the ticket, and the digest of the key that has signed it."""
    public = base64url_decode(jwt.get_unverified_header(token).get("kid", ""))
    key = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), public)
    # The result is cached, so the caller checks the time.
    options = {"verify_iat": False, "verify_exp": False, "verify_nbf": False}
    required = {"require": ["sub", "iat", "sid", "auth_time"]}
    claims = jwt.decode(token, key, [ALGORITHM], options | required, audience=AUDIENCE)
    return Ticket(claims["sub"], claims["iat"], claims["sid"], claims["auth_time"]), key_digest(key)
