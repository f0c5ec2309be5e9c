"""Authentication for the web UI: one password, signed cookies, and CSRF tokens for forms.

A cookie is a JSON Web Token that is signed with the server's key. Sessions survive a restart. The
server stores only those that were ended by a logout, until their cookies expire.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import hmac
import secrets
import time
import unicodedata
from pathlib import Path

import jwt

from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.text_encoding import decode_file

COOKIE = "__Host-slipway"
SESSION_SECONDS = 12 * 3600
ALGORITHM = "HS256"
# A client has five attempts since its last login, and gets one more every five minutes.
LOGIN_RATE = (5, 1 / 300)
# scrypt's cost as OWASP's password storage cheat sheet advises: N = 2^15, r = 8, p = 3; 32 MiB.
SCRYPT = {"n": 1 << 15, "r": 8, "p": 3, "maxmem": 64 << 20}


class Sessions:
    """Password verification, and the creation and validation of session cookies."""

    def __init__(self, key: bytes, salt: bytes, password: bytes, ended: Path) -> None:
        """`password` is the scrypt hash with this salt. `ended` has a file for each logout."""
        # Changing the password ends all sessions.
        self._key = hmac.new(key, password, hashlib.sha256).digest()
        self._salt = salt
        self._password = password
        self._ended = ended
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
        claims = {"exp": int(time.time()) + SESSION_SECONDS, "jti": secrets.token_urlsafe(16)}
        return jwt.encode(claims, self._key, ALGORITHM)

    def valid(self, cookie: str) -> bool:
        """Whether this server made the cookie, and it is still good."""
        note = self._locate_logout(cookie)
        return note is not None and not note.exists()

    def end(self, cookie: str) -> None:
        """End a session, also for copies of its cookie. Raises OSError."""
        if note := self._locate_logout(cookie):
            write_atomically(note, "")
        for each in self._ended.glob("*-*"):
            expiry = each.name.partition("-")[0]
            if expiry.isdecimal() and int(expiry) < time.time():
                each.unlink(missing_ok=True)

    def _locate_logout(self, cookie: str) -> Path | None:
        """Return the file that a logout creates; None if the cookie is forged or has expired."""
        try:
            claims = jwt.decode(cookie, self._key, [ALGORITHM], {"require": ["exp", "jti"]})
        # The header is parsed before the signature is checked, and may be nested to any depth.
        except (jwt.InvalidTokenError, UnicodeError, RecursionError):
            return None
        return self._ended / f"{claims['exp']}-{self._sign(claims['jti'])}"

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
    ended = state / "ended-sessions"
    if password_file:
        # The same at each start, so that sessions survive it.
        salt = hashlib.sha256(b"salt " + key).digest()[:16]
        return Sessions(key, salt, _derive(_read(password_file), salt), ended), ""
    path = state / "password"
    made = "" if path.exists() else secrets.token_urlsafe(12)
    fresh = secrets.token_bytes(16)
    text = f"{fresh.hex()} {_derive(made, fresh).hex()}" if made else ""
    salt_hex, _, derived = _kept(path, text).partition(" ")
    return Sessions(key, bytes.fromhex(salt_hex), bytes.fromhex(derived), ended), made


def _kept(path: Path, new: str) -> str:
    if not path.exists():
        write_atomically(path, new)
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
