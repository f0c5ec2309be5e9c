"""Expiry dates of the node certificate, the cluster CA and custom Cockpit certificates."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from cryptography import x509

from agent.cluster.trust.state_dir import ClusterStateDir
from agent.monitoring.health.isolation import isolate_failure
from agent.monitoring.health.model import CertificateExpiry, HealthReport
from agent.node.web_certificate import cockpit, query

COCKPIT_CERTIFICATE_DIR = cockpit.FOLDER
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
    found = read_expiry_dates((folder.certificate, folder.authority, *custom))
    return tuple(map(_add_renewal_time, found))


def _add_renewal_time(expiry: CertificateExpiry) -> CertificateExpiry:
    path = Path(expiry.path)
    if path.name != cockpit.CERTIFICATE_NAME or not query.SETTINGS.exists():
        return expiry
    return expiry.model_copy(update={"renews": query.read_certificate(path).renewal_time})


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
