"""The server's certificate, as OpenSSL sees it."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from image.serve import certificate


def asked(path: Path, *question: str) -> str:
    return run(["openssl", "x509", "-noout", "-in", path, *question], check=False).stdout


@pytest.mark.parametrize(
    ("address", "check"),
    [("192.0.2.1", "-checkip"), ("2001:db8::1", "-checkip"), ("boot.example.org", "-checkhost")],
)
def test_its_own_is_for_its_address_and_lasts(tmp_path: Path, address: str, check: str) -> None:
    made = certificate.load_self_signed(tmp_path, address)
    assert "does match certificate" in asked(made.certificate, check, address)
    assert "does NOT match" in asked(made.certificate, check, address.replace("2", "3", 1) + "0")
    nine_years = str(9 * 365 * 86400)
    assert "will not expire" in asked(made.certificate, "-checkend", nine_years)
    digest = asked(made.certificate, "-fingerprint", "-sha256").partition("=")[2]
    assert made.fingerprint == digest.strip().replace(":", "").lower()
    assert made.key.stat().st_mode & 0o777 == 0o600
    assert certificate.load_self_signed(tmp_path, address) == made
    assert certificate.load_self_signed(tmp_path, "192.0.2.9").fingerprint != made.fingerprint


def test_a_machine_whose_clock_is_behind_trusts_it(tmp_path: Path) -> None:
    made = certificate.load_self_signed(tmp_path, "192.0.2.1")
    verify = ["openssl", "verify", "-CAfile", made.certificate, "-purpose", "sslserver"]
    months = str(int(made.certificate.stat().st_mtime) - 300 * 86400)
    run([*verify, "-attime", months, made.certificate])


def test_what_is_no_certificate_with_its_key(tmp_path: Path) -> None:
    one, other = (
        certificate.load_self_signed(tmp_path, address) for address in ("192.0.2.1", "192.0.2.2")
    )
    assert certificate.load_certificate(one.certificate, one.key) == one
    for files, words in (
        ((one.certificate, other.key), "not that of the certificate"),
        ((one.key, one.certificate), "no certificate with its key"),
        ((one.certificate, tmp_path / "none"), "cannot be read"),
    ):
        with pytest.raises(SlipwayError, match=words):
            certificate.load_certificate(*files)
