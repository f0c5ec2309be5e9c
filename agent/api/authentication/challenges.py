"""The state between the two requests of a login with a second factor.

PAM needs the password and the code in one conversation, but the client sends the password only
with its first request. The challenge therefore holds the password, encrypted for this node.
"""

from __future__ import annotations

import json
import secrets

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from jwt.utils import base64url_decode, base64url_encode

from agent.api.authentication import keys

PREFIX = "PVE:!tfa!"
LIFETIME_SECONDS = 120
NONCE_BYTES = 12
# Hides the length of the password.
PADDED_BYTES = 128


def create_challenge(user: str, password: str, now: float) -> str:
    """Return a challenge, which is not valid as a ticket. Raises OSError."""
    nonce, plain = secrets.token_bytes(NONCE_BYTES), json.dumps([int(now), password]).encode()
    plain += b" " * (-len(plain) % PADDED_BYTES)
    sealed = AESGCM(keys.read_challenge_key()).encrypt(nonce, plain, user.encode())
    return PREFIX + base64url_encode(nonce + sealed).decode()


def open_challenge(text: str, user: str, now: float) -> str | None:
    """Return the password, if this node has recently challenged this user. Raises OSError."""
    cipher = AESGCM(keys.read_challenge_key())
    try:
        data = base64url_decode(text.removeprefix(PREFIX))
        plain = cipher.decrypt(data[:NONCE_BYTES], data[NONCE_BYTES:], user.encode())
    except (ValueError, InvalidTag):
        return None
    issued, password = json.loads(plain)
    return str(password) if abs(now - issued) < LIFETIME_SECONDS else None
