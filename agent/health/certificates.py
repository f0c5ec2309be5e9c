"""Certificates that end: the member's own, and what people gave Cockpit."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from cryptography import x509

from agent.cluster.trust.folder import Folder
from agent.health.isolation import isolated
from agent.health.model import Certificate, Health

COCKPIT = Path("/etc/cockpit/ws-certs.d")
# Cockpit renews its own.
OWN = "0-self-signed"


def read(_before: Health, _now: float) -> tuple[Certificate, ...]:
    """All that are there."""
    folder = Folder()
    given = (x for x in sorted(COCKPIT.glob("*.c*rt")) if not x.name.startswith(OWN))
    return ends((folder.certificate, folder.authority, *given))


def ends(paths: Iterable[Path]) -> tuple[Certificate, ...]:
    """The first certificate of each file that is there."""
    found = []
    for path in filter(Path.exists, paths):
        with isolated(f"the certificate {path}"):
            first = x509.load_pem_x509_certificate(path.read_bytes())
            found.append(Certificate(path=str(path), ends=first.not_valid_after_utc.timestamp()))
    return tuple(found)
