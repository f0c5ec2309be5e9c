"""Expiry dates of the node certificate, the cluster CA and custom Cockpit certificates."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from cryptography import x509

from agent.cluster.trust.state_dir import ClusterStateDir
from agent.health.isolation import isolate_failure
from agent.health.model import CertificateExpiry, HealthReport

COCKPIT_CERTIFICATE_DIR = Path("/etc/cockpit/ws-certs.d")
# Cockpit renews its self-signed certificate automatically.
SELF_SIGNED_PREFIX = "0-self-signed"


def read_certificates(_before: HealthReport, _now: float) -> tuple[CertificateExpiry, ...]:
    """Return the expiry date of each monitored certificate."""
    folder = ClusterStateDir()
    custom = (
        x
        for x in sorted(COCKPIT_CERTIFICATE_DIR.glob("*.c*rt"))
        if not x.name.startswith(SELF_SIGNED_PREFIX)
    )
    return read_expiry_dates((folder.certificate, folder.authority, *custom))


def read_expiry_dates(paths: Iterable[Path]) -> tuple[CertificateExpiry, ...]:
    """Return the expiry date of the first certificate in each existing file."""
    certificates = []
    for path in filter(Path.exists, paths):
        with isolate_failure(f"the certificate {path}"):
            first = x509.load_pem_x509_certificate(path.read_bytes())
            certificates.append(
                CertificateExpiry(path=str(path), ends=first.not_valid_after_utc.timestamp())
            )
    return tuple(certificates)
