"""Parse and verify certificate chains and private keys in PEM format."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import pairwise

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes

from agent.core.errors import ErrorCode, SlipwayError
from agent.node.web_certificate.model import Certificate

PEM = serialization.Encoding.PEM
# The issuer's clock may be slightly ahead of the node's.
CLOCK_TOLERANCE_SECONDS = 300


@dataclass(frozen=True)
class KeyPair:
    """A verified certificate chain, and its private key."""

    chain: str
    key: str = field(repr=False)


def parse_key_pair(chain_text: str, key_text: str, now: float) -> KeyPair:
    """Verify a chain and its key, which may be in the same text. Raises SlipwayError."""
    chain, key = _parse_chain(chain_text), _parse_key(key_text)
    if key.public_key() != chain[0].public_key():
        raise _invalid(
            "the private key does not belong to the first certificate",
            "Put the server's certificate first, followed by the intermediate CAs.",
        )
    if any(lower.issuer != upper.subject for lower, upper in pairwise(chain)):
        raise _invalid("the chain is not in order", "Follow each certificate with its issuer.")
    described = describe_certificate(chain_text)
    if not described.names:
        raise _invalid("the certificate has no subject alternative name, which browsers require")
    if described.ends <= now:
        raise _invalid(f"the certificate expired on {format_time(described.ends)}")
    if described.starts > now + CLOCK_TOLERANCE_SECONDS:
        raise _invalid(f"the certificate is not valid before {format_time(described.starts)}")
    plain = key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return KeyPair(extract_certificates(chain_text), plain.decode())


def extract_certificates(text: str) -> str:
    """Return only the certificates of a PEM text, without any key. Raises SlipwayError."""
    return "".join(each.public_bytes(PEM).decode() for each in _parse_chain(text))


def describe_certificate(text: str) -> Certificate:
    """Describe the first certificate of a PEM text. Raises SlipwayError."""
    first = _parse_chain(text)[0]
    names: list[str] = []
    with suppress(x509.ExtensionNotFound, x509.DuplicateExtension, ValueError):
        found = first.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        names += found.get_values_for_type(x509.DNSName)
        names += map(str, found.get_values_for_type(x509.IPAddress))
    return Certificate(
        names=tuple(names),
        issuer=first.issuer.rfc4514_string(),
        sha256=first.fingerprint(hashes.SHA256()).hex(":").upper(),
        starts=first.not_valid_before_utc.timestamp(),
        ends=first.not_valid_after_utc.timestamp(),
    )


def format_time(seconds: float) -> str:
    """Format a Unix time for a message."""
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%d %H:%M UTC")


def _parse_chain(text: str) -> list[x509.Certificate]:
    try:
        return x509.load_pem_x509_certificates(text.encode())
    except (ValueError, x509.InvalidVersion):
        raise _invalid(
            "the file contains no valid certificate in PEM format",
            "To convert a DER file, run: openssl x509 -inform DER -in FILE",
        ) from None


def _parse_key(text: str) -> PrivateKeyTypes:
    try:
        return serialization.load_pem_private_key(text.encode(), password=None)
    except TypeError:
        raise _invalid(
            "the private key is encrypted", "To decrypt it, run: openssl pkey -in FILE -out KEY"
        ) from None
    except (ValueError, UnsupportedAlgorithm):
        raise _invalid(
            "no valid private key in PEM format was found", "Name the key's file with --key."
        ) from None


def _invalid(message: str, hint: str | None = None) -> SlipwayError:
    return SlipwayError(message, hint=hint, code=ErrorCode.INVALID)
