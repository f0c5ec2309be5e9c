"""The keys with which this node signs tickets and encrypts challenges."""

from __future__ import annotations

import secrets
from collections.abc import Callable
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric import ec

from agent.api.authentication import paths, records
from agent.cluster.trust import authority
from agent.core.file_cache import cached_until_changed
from agent.core.files import write_atomically
from agent.core.lock import file_lock


def read_signing_key() -> ec.EllipticCurvePrivateKey:
    """Return a member's node key, or else a key that lasts until the next boot.

    Raises SlipwayError or OSError.
    """
    if records.is_member():
        return _load_key(records.CLUSTER.key)
    return _load_key(_ensure_file("ticket.key", lambda: authority.key_pem(authority.new_key())))


def read_challenge_key() -> bytes:
    """Return an AES key that lasts until the next boot. Raises OSError."""
    return _ensure_file("challenge.key", lambda: secrets.token_bytes(32)).read_bytes()


def _ensure_file(name: str, create: Callable[[], str | bytes]) -> Path:
    path = paths.RUNTIME / name
    if not path.exists():
        paths.RUNTIME.mkdir(mode=0o700, parents=True, exist_ok=True)
        with file_lock(paths.RUNTIME / "keys.lock"):
            if not path.exists():
                write_atomically(path, create())
    return path


@cached_until_changed
def _load_key(path: Path) -> ec.EllipticCurvePrivateKey:
    return authority.load_key(path.read_text())
