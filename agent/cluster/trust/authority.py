"""The cluster's certificate authority (CA), with one P-256 key that signs for every member.

Its certificates secure enrolment, pcsd and live migration. They are backdated by one hour to
tolerate small clock differences. A node certificate that a fast clock has dated into the future is
renewed. The CA certificate cannot be renewed, because tokens contain its fingerprint, so its
validity begins on a fixed day in the past.
"""

from __future__ import annotations

import base64
import datetime
import hashlib
import ipaddress
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from agent.core.errors import SlipwayError

BACK_DATED = datetime.timedelta(hours=1)
AUTHORITY_BEGINS = datetime.datetime(2000, 1, 1, tzinfo=datetime.UTC)
AUTHORITY_LIFETIME = datetime.timedelta(days=3650)
NODE_LIFETIME = datetime.timedelta(days=825)
Public = x509.Certificate | x509.CertificateSigningRequest | x509.CertificateRevocationList
# A certificate is renewed when less than a third of its life is left.
RENEWAL_LEFT = NODE_LIFETIME / 3


@dataclass(frozen=True)
class RevokedCertificate:
    """The serial number of a revoked certificate, and the time of its revocation."""

    serial: int
    since: datetime.datetime


@dataclass(frozen=True)
class CertificateAuthority:
    """The cluster CA's certificate and private key."""

    certificate: x509.Certificate
    key: ec.EllipticCurvePrivateKey

    @classmethod
    def create(cls, cluster: str, now: datetime.datetime) -> CertificateAuthority:
        """Create a CA for the named cluster, valid for ten years."""
        key = new_key()
        name = _name(f"{cluster} cluster authority")
        certificate = (
            _builder(name, name, key.public_key(), AUTHORITY_BEGINS, now + AUTHORITY_LIFETIME)
            .add_extension(x509.BasicConstraints(True, 0), critical=True)
            .add_extension(_key_usage(certificates=True), critical=True)
            .add_extension(_key_id(key.public_key()), critical=False)
            .sign(key, hashes.SHA256())
        )
        return cls(certificate, key)

    @classmethod
    def load(cls, pem: str) -> CertificateAuthority:
        """Load a CA from PEM text with certificate and key. Raises SlipwayError."""
        key = load_key(pem)
        certificate = load_certificate(pem)
        if certificate.public_key() != key.public_key():
            raise SlipwayError("the cluster CA's key does not match its certificate")
        return cls(certificate, key)

    @property
    def fingerprint(self) -> str:
        """SHA-256 of the certificate's DER form, hexadecimal."""
        return fingerprint(self.certificate)

    def sign(
        self,
        public_key: ec.EllipticCurvePublicKey,
        name: str,
        addresses: Sequence[str],
        now: datetime.datetime,
    ) -> x509.Certificate:
        """Issue a node certificate for this name and these addresses, for server and client use."""
        names = [x509.DNSName(name)]
        numbers = [x509.IPAddress(ipaddress.ip_address(address)) for address in addresses]
        uses = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
        begins, ends = now - BACK_DATED, now + NODE_LIFETIME
        return self._issue(
            _builder(self.certificate.subject, _name(name), public_key, begins, ends)
            .add_extension(x509.SubjectAlternativeName([*names, *numbers]), critical=False)
            .add_extension(x509.ExtendedKeyUsage(uses), critical=False),
            public_key,
        )

    def sign_server(
        self, public_key: ec.EllipticCurvePublicKey, node: x509.Certificate
    ) -> x509.Certificate:
        """Issue a server-only certificate with the names and validity of a node's certificate.

        It has no subject: libvirt ignores a certificate's purpose, but rejects clients without one.
        """
        names = node.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        begins, ends = node.not_valid_before_utc, node.not_valid_after_utc
        uses = [ExtendedKeyUsageOID.SERVER_AUTH]
        return self._issue(
            _builder(self.certificate.subject, x509.Name([]), public_key, begins, ends)
            .add_extension(names, critical=True)
            .add_extension(x509.ExtendedKeyUsage(uses), critical=False),
            public_key,
        )

    def _issue(
        self, builder: x509.CertificateBuilder, public_key: ec.EllipticCurvePublicKey
    ) -> x509.Certificate:
        issuer = self.certificate.extensions.get_extension_for_class(x509.SubjectKeyIdentifier)
        issuer_id = x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(issuer.value)
        return (
            builder.add_extension(x509.BasicConstraints(False, None), critical=True)
            .add_extension(_key_usage(certificates=False), critical=True)
            .add_extension(_key_id(public_key), critical=False)
            .add_extension(issuer_id, critical=False)
            .sign(self.key, hashes.SHA256())
        )

    def revocation_list(self, revoked: Iterable[RevokedCertificate], now: datetime.datetime) -> str:
        """Sign a certificate revocation list (PEM).

        The cluster distributes it at every change, so it is valid as long as the CA. An expired
        list would block all connections.
        """
        builder = (
            x509.CertificateRevocationListBuilder()
            .issuer_name(self.certificate.subject)
            .last_update(min(now - BACK_DATED, self.certificate.not_valid_before_utc))
            .next_update(self.certificate.not_valid_after_utc)
        )
        for entry in revoked:
            builder = builder.add_revoked_certificate(
                x509.RevokedCertificateBuilder()
                .serial_number(entry.serial)
                .revocation_date(entry.since)
                .build()
            )
        return to_pem(builder.sign(self.key, hashes.SHA256()))

    def text(self) -> str:
        """Certificate and key as PEM: a secret."""
        return to_pem(self.certificate) + key_pem(self.key)


def new_key() -> ec.EllipticCurvePrivateKey:
    """A new P-256 key."""
    return ec.generate_private_key(ec.SECP256R1())


def create_signing_request(key: ec.EllipticCurvePrivateKey, name: str) -> str:
    """Create a certificate signing request (PEM), which proves possession of the key."""
    builder = x509.CertificateSigningRequestBuilder().subject_name(_name(name))
    return to_pem(builder.sign(key, hashes.SHA256()))


def verify_signing_request(text: str) -> ec.EllipticCurvePublicKey:
    """Verify a signing request's signature, and return its key. Raises SlipwayError."""
    try:
        csr = x509.load_pem_x509_csr(text.encode())
        key = csr.public_key()
        valid = csr.is_signature_valid
    except (ValueError, UnsupportedAlgorithm) as error:
        raise SlipwayError("the certificate request cannot be read") from error
    if isinstance(key, ec.EllipticCurvePublicKey) and isinstance(key.curve, ec.SECP256R1) and valid:
        return key
    raise SlipwayError("the certificate request is not signed by a P-256 key of its own")


def load_certificate(text: str) -> x509.Certificate:
    """The first certificate in PEM text. Raises SlipwayError."""
    try:
        return x509.load_pem_x509_certificate(text.encode())
    except ValueError as error:
        raise SlipwayError("the certificate cannot be read") from error


def load_key(text: str) -> ec.EllipticCurvePrivateKey:
    """A P-256 key without password, from PEM text. Raises SlipwayError."""
    begin = text.find("-----BEGIN PRIVATE KEY-----")
    try:
        key = serialization.load_pem_private_key(text[max(begin, 0) :].encode(), None)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise SlipwayError("the private key cannot be read") from error
    if not (isinstance(key, ec.EllipticCurvePrivateKey) and isinstance(key.curve, ec.SECP256R1)):
        raise SlipwayError("the private key is not a P-256 key")
    return key


def fingerprint(certificate: x509.Certificate) -> str:
    """SHA-256 of the certificate's DER form, hexadecimal."""
    return certificate.fingerprint(hashes.SHA256()).hex()


def key_digest(key: ec.EllipticCurvePublicKey) -> str:
    """SHA-256 of a public key (SubjectPublicKeyInfo, DER), hexadecimal."""
    digest = hashes.Hash(hashes.SHA256())
    form = serialization.PublicFormat.SubjectPublicKeyInfo
    digest.update(key.public_bytes(serialization.Encoding.DER, form))
    return digest.finalize().hex()


def revoked_serials(text: str) -> set[int]:
    """Return the serial numbers on a revocation list (PEM or empty). Raises SlipwayError."""
    if not text:
        return set()
    try:
        return {entry.serial_number for entry in x509.load_pem_x509_crl(text.encode())}
    except ValueError as error:
        raise SlipwayError("the list of revoked certificates cannot be read") from error


def is_crl_signed_by(text: str, by: x509.Certificate) -> bool:
    """Return whether this CA signed the revocation list (PEM). An empty text always matches."""
    key = by.public_key()
    assert isinstance(key, ec.EllipticCurvePublicKey)
    return not text or x509.load_pem_x509_crl(text.encode()).is_signature_valid(key)


def check_signed_by_ca(certificate: x509.Certificate, by: x509.Certificate) -> None:
    """Raise SlipwayError unless the CA `by` signed the certificate."""
    try:
        certificate.verify_directly_issued_by(by)
    except (ValueError, TypeError, InvalidSignature) as error:
        raise SlipwayError("the certificate was not issued by this cluster's CA") from error


def node_name(certificate: x509.Certificate) -> str:
    """Return the name of the node to which a certificate was issued."""
    return str(certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)[0].value)


def public_pem(key: ec.EllipticCurvePublicKey) -> str:
    """A public key (SubjectPublicKeyInfo) as PEM text."""
    form = serialization.PublicFormat.SubjectPublicKeyInfo
    return key.public_bytes(serialization.Encoding.PEM, form).decode()


def hash_public_key_pem(public: str) -> str:
    """Return the same digest as `key_digest` for a public key in PEM, without parsing the key."""
    body = "".join(public.strip().splitlines()[1:-1])
    return hashlib.sha256(base64.b64decode(body)).hexdigest()


def node_addresses(certificate: x509.Certificate) -> tuple[str, ...]:
    """The addresses of the node that a certificate is for, in the order of its links."""
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return tuple(str(address) for address in names.get_values_for_type(x509.IPAddress))


def is_renewal_due(certificate: x509.Certificate, now: datetime.datetime) -> bool:
    """Whether it is time for a new certificate: this one expires soon, or is not valid yet."""
    return not is_valid(certificate, now) or certificate.not_valid_after_utc - now < RENEWAL_LEFT


def is_valid(certificate: x509.Certificate, now: datetime.datetime) -> bool:
    """Whether this time is within the certificate's validity period."""
    return certificate.not_valid_before_utc <= now < certificate.not_valid_after_utc


def to_pem(item: Public) -> str:
    """The item as PEM text."""
    return item.public_bytes(serialization.Encoding.PEM).decode()


def der_to_pem(der: bytes) -> str:
    """Convert a certificate from DER, as TLS provides it, to PEM."""
    return to_pem(x509.load_der_x509_certificate(der))


def key_pem(key: ec.EllipticCurvePrivateKey) -> str:
    """A private key as PEM text without password: a secret."""
    form = serialization.PrivateFormat.PKCS8
    unencrypted = serialization.NoEncryption()
    return key.private_bytes(serialization.Encoding.PEM, form, unencrypted).decode()


def _builder(
    issuer: x509.Name,
    subject: x509.Name,
    key: ec.EllipticCurvePublicKey,
    begins: datetime.datetime,
    ends: datetime.datetime,
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .issuer_name(issuer)
        .subject_name(subject)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(begins)
        .not_valid_after(ends)
    )


def _name(common: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common)])


def _key_id(key: ec.EllipticCurvePublicKey) -> x509.SubjectKeyIdentifier:
    return x509.SubjectKeyIdentifier.from_public_key(key)


def _key_usage(*, certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not certificates,
        key_cert_sign=certificates,
        crl_sign=certificates,
        content_commitment=False,
        # libvirt requires this usage of every certificate, even if no key is enciphered.
        key_encipherment=not certificates,
        data_encipherment=False,
        key_agreement=not certificates,
        encipher_only=False,
        decipher_only=False,
    )
