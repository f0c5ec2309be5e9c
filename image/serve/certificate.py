"""The server's TLS certificate: a configured one, or a self-signed one that it keeps."""

from __future__ import annotations

import hashlib
import ipaddress
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.text_encoding import decode_pem

# Machines pin the fingerprint, so the expiry date only exists because X.509 requires one.
VALIDITY = timedelta(days=3650)
# The clock of a new machine may be far behind.
BACKDATING = timedelta(days=365)


@dataclass(frozen=True)
class Certificate:
    """The PEM files of a certificate, and its SHA-256 fingerprint in hexadecimal."""

    certificate: Path
    key: Path
    fingerprint: str


def load_certificate(certificate: Path, key: Path) -> Certificate:
    """Load a certificate and check that the key matches. Raises SlipwayError."""
    try:
        loaded = x509.load_pem_x509_certificate(certificate.read_bytes())
        private = serialization.load_pem_private_key(key.read_bytes(), password=None)
    except OSError as error:
        raise SlipwayError(f"cannot be read: {error.strerror}", where=str(error.filename)) from None
    except (ValueError, TypeError) as error:
        raise SlipwayError(
            f"this is no certificate with its key: {error}", where=f"{certificate}, {key}"
        ) from None
    if private.public_key() != loaded.public_key():
        raise SlipwayError("the key is not that of the certificate", where=str(key))
    return Certificate(certificate, key, _fingerprint(loaded))


def load_given(certificate: Path, key: Path, folder: Path) -> Certificate:
    """Load the site's files, or copies in `folder` that nginx can read. Raises SlipwayError."""
    return load_certificate(
        _normalize(certificate, folder / "given.crt.pem"), _normalize(key, folder / "given.key.pem")
    )


def _normalize(path: Path, copy: Path) -> Path:
    copy.unlink(missing_ok=True)
    # load_certificate reports a file that cannot be read.
    with suppress(OSError):
        content = path.read_bytes()
        if (text := decode_pem(content)).encode() != content:
            write_atomically(copy, text)
            return copy
    return path


def load_self_signed(folder: Path, address: str) -> Certificate:
    """Load the self-signed certificate for this address, creating it on first use."""
    certificate, key = folder / f"{address}.crt.pem", folder / f"{address}.key.pem"
    if not (certificate.exists() and key.exists()):
        _make(certificate, key, address)
    return load_certificate(certificate, key)


def _make(certificate: Path, key: Path, address: str) -> None:
    private = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, address[:64])])
    now = datetime.now(UTC)
    made = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(private.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - BACKDATING)
        .not_valid_after(now + VALIDITY)
        .add_extension(x509.SubjectAlternativeName([_name(address)]), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .sign(private, hashes.SHA256())
    )
    text = private.private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption(),
    )
    write_atomically(key, text.decode())
    write_atomically(
        certificate, made.public_bytes(serialization.Encoding.PEM).decode(), mode=0o644
    )


def _name(address: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(address))
    except ValueError:
        return x509.DNSName(address)


def _fingerprint(certificate: x509.Certificate) -> str:
    return hashlib.sha256(certificate.public_bytes(serialization.Encoding.DER)).hexdigest()
