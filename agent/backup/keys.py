"""Uses the private key of the backup certificate, without storing it on the node."""

from __future__ import annotations

from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run

RAM_DIR = Path("/dev/shm")


def is_encrypted_key(key: str) -> bool:
    """Return whether a key in PEM format has a passphrase."""
    return "ENCRYPTED" in key


def unlock_key(key: str, passphrase: str) -> str:
    """Return a key in PEM format without its passphrase. Raises SlipwayError."""
    argv = ["openssl", "pkey", "-passin", "env:PASSPHRASE"]
    result = run(argv, input=f"{key}\n", env={"PASSPHRASE": passphrase}, check=False)
    if result.status:
        raise SlipwayError(
            "the passphrase is wrong" if is_encrypted_key(key) else "this is not a private key",
            where="--key",
            code=ErrorCode.INVALID,
        )
    return result.stdout


def decrypt_with_key(data: bytes, key: str) -> bytes:
    """Decrypt CMS data with a key that has no passphrase. Raises CommandFailed."""
    with TemporaryDirectory(dir=RAM_DIR) as folder:
        encrypted, plain = Path(folder, "encrypted"), Path(folder, "plain")
        encrypted.write_bytes(data)
        how = ("-binary", "-inform", "DER", "-in", encrypted, "-out", plain, "-passin", "pass:")
        run(["openssl", "cms", "-decrypt", *how, "-inkey", "/dev/stdin"], input=key)
        return plain.read_bytes()
