"""Compresses and encrypts definitions for the cluster store, because they contain secrets.

A sealed definition is `1.` and, in base64, a nonce and the AES-GCM encryption of a zlib stream. The
1 is the version of the format. The key is derived from Corosync's, so it changes after a member has
been removed.
"""

from __future__ import annotations

import base64
import hashlib
import secrets
import zlib
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from agent.cluster.paths import SHARED_SECRET
from agent.ownership.dictionary import DICTIONARY
from agent.ownership.keys import OwnershipClaim, hash_definition

VERSION = "1."
NONCE_BYTES = 12


@dataclass(frozen=True)
class DefinitionCipher:
    """Seals and opens definitions. Methods raise OSError if the secret is unreadable."""

    secret: Path = SHARED_SECRET

    def seal(self, key: str, text: str) -> str:
        """Return the definition of the guest with this key, in the form that its claim holds."""
        compressor = zlib.compressobj(zlib.Z_BEST_COMPRESSION, zdict=DICTIONARY)
        compressed = compressor.compress(text.encode()) + compressor.flush()
        nonce = secrets.token_bytes(NONCE_BYTES)
        encrypted = self._aes.encrypt(nonce, compressed, f"{key}:{hash_definition(text)}".encode())
        return VERSION + base64.b64encode(nonce + encrypted).decode()

    def can_open(self, key: str, claim: OwnershipClaim) -> bool:
        """Return whether the claim holds its definition, undamaged and under the current key."""
        return self._decrypt(key, claim) is not None

    def open(self, key: str, claim: OwnershipClaim) -> str | None:
        """Return the claim's definition; None if it cannot be opened."""
        compressed = self._decrypt(key, claim)
        if compressed is None:
            return None
        return zlib.decompressobj(zdict=DICTIONARY).decompress(compressed).decode()

    def _decrypt(self, key: str, claim: OwnershipClaim) -> bytes | None:
        if not claim.sealed.startswith(VERSION):
            return None
        context = f"{key}:{','.join(claim.digests)}".encode()
        try:
            data = base64.b64decode(claim.sealed.removeprefix(VERSION))
            return self._aes.decrypt(data[:NONCE_BYTES], data[NONCE_BYTES:], context)
        except (InvalidTag, ValueError):
            return None

    @cached_property
    def _aes(self) -> AESGCM:
        return AESGCM(hashlib.sha256(b"slipway definitions " + self.secret.read_bytes()).digest())
