"""The recovery key: its format, and its copy that is encrypted for a certificate."""

from __future__ import annotations

import re
import secrets
from typing import Annotated

from pydantic import AfterValidator, SecretStr

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import invalid_value_error
from agent.core.files import expose_as_file
from agent.core.process import run
from agent.core.text_encoding import find_certificates

# These letters are on the same keys in most keyboard layouts. 32 of them hold 128 bits.
LETTERS = "cbdefghijklnrtuv"
GROUPS, GROUP_LENGTH = 8, 4
MIN_LENGTH, MAX_LENGTH = 12, 256
KEY_RULE = f"{MIN_LENGTH} to {MAX_LENGTH} printable ASCII characters, without spaces at the ends"
MAX_CERTIFICATE_LENGTH = 16384


def generate_recovery_key() -> str:
    """Return a random key in eight groups of four letters."""
    groups = ("".join(secrets.choice(LETTERS) for _ in range(GROUP_LENGTH)) for _ in range(GROUPS))
    return "-".join(groups)


def is_generated(key: str) -> bool:
    """Return whether the key has the format of `generate_recovery_key`."""
    return bool(re.fullmatch("-".join([f"[{LETTERS}]{{{GROUP_LENGTH}}}"] * GROUPS), key))


def is_valid_recovery_key(text: str) -> bool:
    """Return whether the text is long enough, and can be typed at the boot prompt."""
    is_typable = text.isascii() and text.isprintable() and text == text.strip()
    return is_typable and MIN_LENGTH <= len(text) <= MAX_LENGTH


def check_recovery_key(text: str) -> None:
    """Raise SlipwayError unless the text is a valid recovery key."""
    if not is_valid_recovery_key(text):
        raise SlipwayError(f"a recovery key must have {KEY_RULE}", code=ErrorCode.INVALID)


def _check_key(key: SecretStr) -> SecretStr:
    if not is_valid_recovery_key(key.get_secret_value()):
        raise invalid_value_error(KEY_RULE)
    return key


def _normalize_certificate(text: str) -> str:
    """Return the PEM block alone. Exports from other formats put comments around it."""
    found = find_certificates(text) if len(text) <= MAX_CERTIFICATE_LENGTH else []
    if len(found) != 1 or "PRIVATE KEY" in text:
        raise invalid_value_error("the text of one PEM certificate, without its private key")
    pem = "".join(f"{line.strip()}\n" for line in found[0].splitlines() if line.strip())
    if not _can_encrypt(pem):
        raise invalid_value_error("a valid certificate with an RSA or EC key")
    return pem


def _can_encrypt(pem: str) -> bool:
    # Most commands that import this module never need the library, which is slow to load.
    from cryptography import exceptions, x509
    from cryptography.hazmat.primitives.asymmetric import ec, rsa

    try:
        key = x509.load_pem_x509_certificate(pem.encode()).public_key()
    except (ValueError, exceptions.UnsupportedAlgorithm, x509.InvalidVersion):
        return False
    return isinstance(key, rsa.RSAPublicKey | ec.EllipticCurvePublicKey)


RecoveryKey = Annotated[SecretStr, AfterValidator(_check_key)]
RecoveryCertificate = Annotated[str, AfterValidator(_normalize_certificate)]


def encrypt_recovery_key(key: str, certificate: str) -> str:
    """Return the key as CMS data in PEM format. Raises CommandFailed."""
    encrypt = ["openssl", "cms", "-encrypt", "-binary", "-aes-256-gcm", "-outform", "PEM"]
    with expose_as_file(certificate) as path:
        return run([*encrypt, path], input=f"{key}\n").stdout
