"""Authentication for the web UI: one password, signed cookies, and CSRF tokens for forms.

A cookie holds its expiry time and is signed with the server's key. The server stores nothing about
it, so sessions survive a restart.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import hmac
import secrets
import time
import unicodedata
from collections.abc import Callable
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.text_encoding import decode_file

COOKIE = "__Host-slipway"
SESSION_SECONDS = 12 * 3600
# scrypt's cost as OWASP's password storage cheat sheet advises: N = 2^15, r = 8, p = 3; 32 MiB.
SCRYPT = {"n": 1 << 15, "r": 8, "p": 3, "maxmem": 64 << 20}


# After this many failed attempts, a client's delay doubles each time, up to the maximum in seconds.
FREE_LOGIN_ATTEMPTS, LONGEST_WAIT = 5, 300
# The maximum number of tracked clients. The oldest are dropped.
CLIENTS = 10_000


class LoginRateLimiter:
    """A rate limiter that counts each client's login attempts since its last successful one."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._tried: dict[str, tuple[int, float]] = {}

    def wait(self, client: str) -> float:
        """Return the seconds until the client may try again. If it may now, count the attempt."""
        tried, free_at = self._tried.pop(client, (0, 0.0))
        left = free_at - self._clock()
        if left <= 0:
            tried += 1
            pause = (
                min(2.0 ** (tried - FREE_LOGIN_ATTEMPTS), LONGEST_WAIT)
                if tried >= FREE_LOGIN_ATTEMPTS
                else 0
            )
            free_at = self._clock() + pause
        self._tried[client] = (tried, free_at)
        if len(self._tried) > CLIENTS:
            del self._tried[next(iter(self._tried))]
        return max(left, 0.0)

    def right(self, client: str) -> None:
        """Reset the client's count after a successful login."""
        self._tried.pop(client, None)


class Sessions:
    """Password verification, and the creation and validation of session cookies."""

    def __init__(self, key: bytes, salt: bytes, password: bytes) -> None:
        """`password` is the scrypt hash with this salt."""
        # Changing the password ends all sessions.
        self._key = hmac.new(key, password, hashlib.sha256).digest()
        self._salt = salt
        self._password = password
        self._known: bytes = b""

    def right(self, password: str) -> bool:
        """Return whether the password is correct. The check is deliberately slow."""
        return hmac.compare_digest(_derive(password, self._salt), self._password)

    def right_header(self, header: str) -> bool:
        """Whether an Authorization header carries the password (Basic, with any user name)."""
        kind, _, encoded = header.partition(" ")
        if kind.lower() != "basic":
            return False
        digest = self._sign(header)
        if self._known and hmac.compare_digest(digest.encode(), self._known):
            return True
        try:
            password = base64.b64decode(encoded, validate=True).decode().partition(":")[2]
        except (binascii.Error, UnicodeDecodeError):
            return False
        if not self.right(password):
            return False
        self._known = digest.encode()
        return True

    def new(self) -> str:
        """The value of a new cookie."""
        text = f"{int(time.time()) + SESSION_SECONDS}.{secrets.token_urlsafe(16)}"
        return f"{text}.{self._sign(text)}"

    def valid(self, cookie: str) -> bool:
        """Whether this server made the cookie, and it is still good."""
        text, _, signature = cookie.rpartition(".")
        if not hmac.compare_digest(signature.encode(errors="replace"), self._sign(text).encode()):
            return False
        return int(text.partition(".")[0]) > time.time()

    def form_token(self, cookie: str) -> str:
        """What forms of this session carry, so that no other site can send them."""
        return self._sign(f"form {cookie}")

    def _sign(self, text: str) -> str:
        return hmac.new(self._key, text.encode(errors="replace"), hashlib.sha256).hexdigest()


def load_sessions_and_password(state: Path, password_file: Path | None) -> tuple[Sessions, str]:
    """The sessions of this state folder, and the password if it has just been made.

    Raises SlipwayError when the password cannot be read.
    """
    key = bytes.fromhex(_kept(state / "session.key", secrets.token_hex(32)))
    if password_file:
        # The same at each start, so that sessions survive it.
        salt = hashlib.sha256(b"salt " + key).digest()[:16]
        return Sessions(key, salt, _derive(_read(password_file), salt)), ""
    path = state / "password"
    made = "" if path.exists() else secrets.token_urlsafe(12)
    fresh = secrets.token_bytes(16)
    text = f"{fresh.hex()} {_derive(made, fresh).hex()}" if made else ""
    salt_hex, _, derived = _kept(path, text).partition(" ")
    return Sessions(key, bytes.fromhex(salt_hex), bytes.fromhex(derived)), made


def _kept(path: Path, new: str) -> str:
    if not path.exists():
        write_atomically(path, new, mode=0o600)
    return path.read_text()


def _read(path: Path) -> str:
    try:
        password = decode_file(path.read_bytes(), path).strip()
    except OSError as error:
        raise SlipwayError(f"cannot be read: {error.strerror}", where=str(path)) from None
    if not password:
        raise SlipwayError("there is no password in it", where=str(path))
    return password


def _derive(password: str, salt: bytes) -> bytes:
    # An editor may decompose accents, or make a space a no-break one. A keyboard does neither.
    typed = unicodedata.normalize("NFKC", password)
    return hashlib.scrypt(typed.encode(), salt=salt, dklen=32, **SCRYPT)
