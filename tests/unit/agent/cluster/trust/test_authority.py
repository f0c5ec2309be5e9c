"""The cluster's authority, checked with OpenSSL where it matters."""

from __future__ import annotations

import datetime
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from agent.cluster.trust import authority
from agent.cluster.trust.authority import CertificateAuthority, RevokedCertificate
from agent.core.errors import SlipwayError
from agent.core.process import ProcessResult, run

NOW = datetime.datetime.now(datetime.UTC)
HOUR = datetime.timedelta(hours=1)
ADDRESSES = ("192.0.2.7", "2001:db8::7")


@pytest.fixture(scope="module")
def lab() -> CertificateAuthority:
    return CertificateAuthority.create("lab", NOW)


def verify(
    folder: Path, lab: CertificateAuthority, pem: str, *arguments: str, crl: str = ""
) -> ProcessResult:
    (folder / "ca.pem").write_text(authority.to_pem(lab.certificate) + crl)
    (folder / "node.pem").write_text(pem)
    paths: list[str | Path] = [
        "-x509_strict",
        "-CAfile",
        folder / "ca.pem",
        *arguments,
        folder / "node.pem",
    ]
    return run(["openssl", "verify", *paths], check=False)


def test_it_comes_back_from_its_text(lab: CertificateAuthority) -> None:
    again = CertificateAuthority.load(lab.text())
    assert again.fingerprint == lab.fingerprint
    assert again.key.private_numbers() == lab.key.private_numbers()


def test_key_and_certificate_must_fit(lab: CertificateAuthority) -> None:
    other = CertificateAuthority.create("lab", NOW)
    with pytest.raises(SlipwayError, match="does not match"):
        CertificateAuthority.load(authority.to_pem(lab.certificate) + authority.key_pem(other.key))


@pytest.mark.parametrize(
    "text", ["", "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----"]
)
def test_a_damaged_text_is_refused(text: str) -> None:
    with pytest.raises(SlipwayError):
        CertificateAuthority.load(text)


@pytest.mark.parametrize("purpose", ["sslserver", "sslclient"])
@pytest.mark.parametrize(
    "name", [["-verify_hostname", "node7"], *(["-verify_ip", address] for address in ADDRESSES)]
)
def test_openssl_accepts_a_node(
    lab: CertificateAuthority, tmp_path: Path, purpose: str, name: list[str]
) -> None:
    made = lab.sign(authority.new_key().public_key(), "node7", ADDRESSES, NOW)
    result = verify(tmp_path, lab, authority.to_pem(made), "-purpose", purpose, *name)
    assert result.status == 0, result.stderr


def test_openssl_refuses_another_address(lab: CertificateAuthority, tmp_path: Path) -> None:
    made = lab.sign(authority.new_key().public_key(), "node7", ADDRESSES, NOW)
    assert verify(tmp_path, lab, authority.to_pem(made), "-verify_ip", "192.0.2.8").status != 0


def test_openssl_refuses_what_is_revoked(lab: CertificateAuthority, tmp_path: Path) -> None:
    gone, stays = (
        lab.sign(authority.new_key().public_key(), name, ADDRESSES, NOW) for name in ("a", "b")
    )
    crl = lab.revocation_list([RevokedCertificate(gone.serial_number, NOW)], NOW)
    refused = verify(tmp_path, lab, authority.to_pem(gone), "-crl_check", crl=crl)
    assert "certificate revoked" in refused.stderr
    assert verify(tmp_path, lab, authority.to_pem(stays), "-crl_check", crl=crl).status == 0


def test_the_revocation_list_never_runs_out(lab: CertificateAuthority, tmp_path: Path) -> None:
    years = NOW + datetime.timedelta(days=3000)
    made = lab.sign(authority.new_key().public_key(), "node7", ADDRESSES, years)
    at = ("-crl_check", "-attime", str(int(years.timestamp())))
    crl = lab.revocation_list([], NOW)
    assert verify(tmp_path, lab, authority.to_pem(made), *at, crl=crl).status == 0


def test_a_clock_that_is_slow_by_less_than_an_hour_does_not_matter(
    lab: CertificateAuthority,
) -> None:
    made = lab.sign(authority.new_key().public_key(), "node7", ADDRESSES, NOW)
    assert made.not_valid_before_utc <= NOW - HOUR + datetime.timedelta(seconds=1)


def test_a_certificate_names_its_node(lab: CertificateAuthority) -> None:
    made = lab.sign(authority.new_key().public_key(), "node7", ADDRESSES, NOW)
    assert authority.node_name(made) == "node7"
    assert authority.node_addresses(made) == ADDRESSES


def test_renewal_is_due_in_the_last_third(lab: CertificateAuthority) -> None:
    made = lab.sign(authority.new_key().public_key(), "node7", ADDRESSES, NOW)
    assert not authority.is_renewal_due(made, NOW + authority.NODE_LIFETIME * 0.6)
    assert authority.is_renewal_due(made, NOW + authority.NODE_LIFETIME * 0.7)


def test_a_request_proves_its_key() -> None:
    key = authority.new_key()
    digest = authority.key_digest(key.public_key())
    assert (
        authority.key_digest(
            authority.verify_signing_request(authority.create_signing_request(key, "node7"))
        )
        == digest
    )


def test_a_request_that_was_changed_is_refused() -> None:
    lines = authority.create_signing_request(authority.new_key(), "node7").splitlines()
    lines[2] = lines[2][::-1]
    with pytest.raises(SlipwayError):
        authority.verify_signing_request("\n".join(lines))


@pytest.mark.parametrize(
    "key", [rsa.generate_private_key(65537, 2048), ec.generate_private_key(ec.SECP384R1())]
)
def test_only_p256_keys_are_taken(key: rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey) -> None:
    form = serialization.PrivateFormat.PKCS8
    text = key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption())
    with pytest.raises(SlipwayError, match="P-256"):
        authority.load_key(text.decode())


def test_a_damaged_list_of_revoked_certificates_is_no_empty_one() -> None:
    with pytest.raises(SlipwayError, match="cannot be read"):
        authority.revoked_serials("damaged")


def uses(certificate: x509.Certificate) -> dict[str, str]:
    """What openssl says of each extension, by its name; that has a ! if it must be understood."""
    asked = "basicConstraints,keyUsage,extendedKeyUsage,subjectAltName"
    said = run(["openssl", "x509", "-noout", "-ext", asked], input=authority.to_pem(certificate))
    lines = [line.strip() for line in said.stdout.splitlines()]
    names = (x.removeprefix("X509v3 ").replace(": critical", "!").rstrip(":") for x in lines[::2])
    return dict(zip(names, lines[1::2], strict=True))


def test_what_each_certificate_is_good_for(lab: CertificateAuthority) -> None:
    assert uses(lab.certificate) == {
        "Basic Constraints!": "CA:TRUE, pathlen:0",
        "Key Usage!": "Certificate Sign, CRL Sign",
    }
    node = lab.sign(authority.new_key().public_key(), "node7", ADDRESSES[:1], NOW)
    both = {
        "Basic Constraints!": "CA:FALSE",
        "Key Usage!": "Digital Signature, Key Encipherment, Key Agreement",
    }
    names, server = "DNS:node7, IP Address:192.0.2.7", "TLS Web Server Authentication"
    assert uses(node) == both | {
        "Subject Alternative Name": names,
        "Extended Key Usage": f"{server}, TLS Web Client Authentication",
    }
    shown = lab.sign_server(authority.new_key().public_key(), node)
    assert uses(shown) == both | {"Subject Alternative Name!": names, "Extended Key Usage": server}
    assert (
        shown.not_valid_before_utc == node.not_valid_before_utc == NOW.replace(microsecond=0) - HOUR
    )
    days = [(each.not_valid_after_utc - NOW + HOUR).days for each in (lab.certificate, node)]
    assert days == [3650, 825]


def test_what_is_no_certificate_or_request_says_so() -> None:
    with pytest.raises(SlipwayError, match="the certificate cannot be read"):
        authority.load_certificate("damaged")
    with pytest.raises(SlipwayError, match="request cannot be read"):
        authority.verify_signing_request("damaged")
    with pytest.raises(SlipwayError, match="not signed by a P-256 key"):
        authority.verify_signing_request(
            authority.create_signing_request(ec.generate_private_key(ec.SECP384R1()), "a")
        )


@pytest.mark.parametrize("fast", [8 * HOUR, datetime.timedelta(days=4000)])
def test_what_a_fast_clock_has_signed_is_valid_or_renewed(tmp_path: Path, fast) -> None:
    early = CertificateAuthority.create("lab", NOW + fast)
    key = authority.new_key().public_key()
    assert authority.is_renewal_due(early.sign(key, "node7", ADDRESSES, NOW + fast), NOW)
    renewed = authority.to_pem(early.sign(key, "node7", ADDRESSES, NOW))
    crl = early.revocation_list([], NOW + fast)
    assert verify(tmp_path, early, renewed, "-crl_check", crl=crl).status == 0
