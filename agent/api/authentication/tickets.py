"""Tickets: a member's signed statement that a user has logged in.

Each member signs with its own node key and includes the public key, so members share no secret. A
ticket has only characters that need no escaping in a cookie.
"""

from __future__ import annotations

import base64
import secrets
from dataclasses import dataclass
from functools import lru_cache

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from agent.api.authentication import keys, records
from agent.api.authentication.model import hash_text
from agent.cluster.trust.authority import key_digest

PREFIX = "PVE:"
LIFETIME_SECONDS = 7200
CLOCK_SKEW_SECONDS = 300
MAX_CHARACTERS = 1024
# Separates these signatures from those that the node key makes for TLS.
_CONTEXT = "Slipway API ticket\0"
_ALGORITHM = ec.ECDSA(hashes.SHA256())


@dataclass(frozen=True)
class Ticket:
    """A login. `session` is random, and stays the same when the ticket is renewed."""

    user: str
    issued: int
    session: str

    @property
    def csrf_token(self) -> str:
        """The CSRF token. It survives a renewal, as proxmoxer then sends the old cookie once."""
        return hash_text(f"csrf:{self.session}")


def start_session(user: str, now: float) -> Ticket:
    """Return the first ticket of a login."""
    return Ticket(user, int(now), secrets.token_hex(16))


def sign_ticket(ticket: Ticket) -> str:
    """Return the text that the client gets. Raises SlipwayError or OSError."""
    key = keys.read_signing_key()
    public = key.public_key().public_bytes(Encoding.X962, PublicFormat.CompressedPoint)
    text = f"{PREFIX}{encode(ticket.user.encode())}:{ticket.issued:X}:{ticket.session}"
    signature = key.sign((_CONTEXT + text).encode(), _ALGORITHM)
    return f"{text}:{encode(public)}:{encode(signature)}"


def verify_ticket(text: str, now: float) -> Ticket | None:
    """Return the ticket, if it is current and a member has signed it.

    Raises SlipwayError or OSError.
    """
    if len(text) > MAX_CHARACTERS or not text.startswith(PREFIX):
        return None
    try:
        ticket, signer = _check_signature(text)
    except (ValueError, InvalidSignature):
        return None
    if not -CLOCK_SKEW_SECONDS <= now - ticket.issued < LIFETIME_SECONDS:
        return None
    if records.is_member_key(signer) or signer == key_digest(keys.read_signing_key().public_key()):
        return ticket
    return None


@lru_cache(maxsize=1024)
def _check_signature(text: str) -> tuple[Ticket, str]:
    """Return the ticket, and the digest of the key that has signed it."""
    signed, public, signature = text.rsplit(":", 2)
    _, user, issued, session = signed.split(":")
    key = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), decode(public))
    key.verify(decode(signature), (_CONTEXT + signed).encode(), _ALGORITHM)
    # Anyone can sign with a key of their own, so the time may be too large for a float.
    return Ticket(decode(user).decode(), int(issued[:12], 16), session), key_digest(key)


def encode(data: bytes) -> str:
    """Encode bytes as URL-safe Base64 without padding."""
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def decode(text: str) -> bytes:
    """Reverse `encode`. Raises ValueError."""
    return base64.b64decode(text + "=" * (-len(text) % 4), b"-_", validate=True)
