"""Expiry dates of the node certificate, the cluster CA and custom Cockpit certificates."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from cryptography import x509

from agent.cluster.trust.folder import Folder
from agent.health.isolation import isolated
from agent.health.model import Certificate, Health

COCKPIT = Path("/etc/cockpit/ws-certs.d")
# Cockpit renews its self-signed certificate automatically.
OWN = "0-self-signed"


def read(_before: Health, _now: float) -> tuple[Certificate, ...]:
    """Return the expiry date of each monitored certificate."""
    folder = Folder()
    custom = (x for x in sorted(COCKPIT.glob("*.c*rt")) if not x.name.startswith(OWN))
    return ends((folder.certificate, folder.authority, *custom))


def ends(paths: Iterable[Path]) -> tuple[Certificate, ...]:
    """Return the expiry date of the first certificate in each existing file."""
    certificates = []
    for path in filter(Path.exists, paths):
        with isolated(f"the certificate {path}"):
            first = x509.load_pem_x509_certificate(path.read_bytes())
            certificates.append(
                Certificate(path=str(path), ends=first.not_valid_after_utc.timestamp())
            )
    return tuple(certificates)
