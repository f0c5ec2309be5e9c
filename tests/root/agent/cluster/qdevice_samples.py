"""Valid certificates for a quorum device."""

from __future__ import annotations

import datetime

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

from agent.cluster.qdevice_certificates import DeviceCredentials
from agent.cluster.trust import authority

BEGIN = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)


def certificate(name: str, key: rsa.RSAPrivateKey, issuer: str, signed: rsa.RSAPrivateKey) -> str:
    """As corosync-qnetd's certutil makes them: names, and nothing else."""
    made = (
        x509.CertificateBuilder()
        .subject_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)]))
        .issuer_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, issuer)]))
        .public_key(key.public_key())
        .serial_number(103)
        .not_valid_before(BEGIN)
        .not_valid_after(BEGIN + datetime.timedelta(days=36500))
        .sign(signed, hashes.SHA256())
    )
    return authority.to_pem(made)


def new_key() -> rsa.RSAPrivateKey:
    """A short one: a key is checked each time it is read."""
    return rsa.generate_private_key(public_exponent=65537, key_size=1024)


def private(key: rsa.RSAPrivateKey) -> str:
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()


SERVER, OWN = new_key(), new_key()
AUTHORITY = certificate("QNet CA", SERVER, "QNet CA", SERVER)
CLUSTER = certificate("lab", OWN, "QNet CA", SERVER)
GOOD = DeviceCredentials(AUTHORITY, CLUSTER, private(OWN))
