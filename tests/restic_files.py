"""Writes files in restic's format, for what restic's own commands do slowly or not at all."""

from __future__ import annotations

import base64
import hashlib
import json
import os
from datetime import datetime
from pathlib import Path

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.poly1305 import Poly1305

# An AES key, followed by the two halves of a Poly1305-AES key.
MASTER_KEY = bytes(range(64))
CHUNKER_POLYNOMIAL = "25b468838dcb75"


def create_repository(folder: Path, password: str) -> None:
    """Create a repository whose key is cheap to derive. That of `restic init` takes 0.5 s."""
    mac = {"k": _encode(MASTER_KEY[32:48]), "r": _encode(MASTER_KEY[48:])}
    master, salt = {"encrypt": _encode(MASTER_KEY[:32]), "mac": mac}, os.urandom(64)
    derived = hashlib.scrypt(password.encode(), salt=salt, n=2, r=1, p=1, dklen=64)
    key = {"kdf": "scrypt", "N": 2, "r": 1, "p": 1, "salt": _encode(salt)}
    _save(folder / "keys", json.dumps({**key, "data": _encode(_encrypt(master, derived))}).encode())
    config = {"version": 2, "id": os.urandom(32).hex(), "chunker_polynomial": CHUNKER_POLYNOMIAL}
    (folder / "config").write_bytes(_encrypt(config, MASTER_KEY))
    for name in ("data", "index", "locks", "snapshots"):
        (folder / name).mkdir()


def write_lock(folder: Path, node: str, time: datetime, *, exclusive: bool, pid: int) -> Path:
    """Add the lock that a node has last refreshed at `time` to such a repository."""
    lock = {"time": time.isoformat(), "exclusive": exclusive, "hostname": node, "pid": pid}
    return _save(folder / "locks", _encrypt(lock, MASTER_KEY))


def replace_snapshot(path: Path, record: object) -> None:
    """Save a snapshot's record under its new ID, as another version of restic would."""
    _save(path.parent, _encrypt(record, MASTER_KEY))
    path.unlink()


def _encrypt(value: object, key: bytes) -> bytes:
    nonce = os.urandom(16)
    cipher = Cipher(algorithms.AES(key[:32]), modes.CTR(nonce))
    data = cipher.encryptor().update(json.dumps(value).encode())
    mask = Cipher(algorithms.AES(key[32:48]), modes.ECB()).encryptor().update(nonce)
    return nonce + data + Poly1305.generate_tag(key[48:] + mask, data)


def _encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def _save(folder: Path, data: bytes) -> Path:
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / hashlib.sha256(data).hexdigest()
    path.write_bytes(data)
    return path
