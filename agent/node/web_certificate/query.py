"""Read the served certificate and the stored ACME settings."""

from __future__ import annotations

from pathlib import Path

from pydantic import ValidationError

from agent.core.errors import SlipwayError
from agent.node.web_certificate import cockpit
from agent.node.web_certificate.model import AcmeSettings, Certificate, CertificateStatus
from agent.node.web_certificate.pem import describe_certificate

SETTINGS = Path("/etc/slipway/acme.json")


def read_acme_settings() -> AcmeSettings | None:
    """Return the settings, or None if ACME is not used. Raises SlipwayError if they are damaged."""
    try:
        return AcmeSettings.model_validate_json(SETTINGS.read_bytes())
    except FileNotFoundError:
        return None
    except ValidationError:
        raise SlipwayError(
            "the ACME settings are damaged",
            where=str(SETTINGS),
            hint="Repeat `slipway certificate acme`, or run: slipway certificate remove",
        ) from None


def read_certificate(path: Path) -> Certificate:
    """Describe the first certificate in a file. Raises SlipwayError or OSError."""
    try:
        return describe_certificate(path.read_text(errors="replace"))
    except SlipwayError as error:
        raise SlipwayError(error.message, where=str(path)) from None


def read_status() -> CertificateStatus:
    """Describe the certificate that the web UI serves. Raises SlipwayError or OSError."""
    path = cockpit.find_served_certificate()
    if path is None:
        return CertificateStatus()
    certificate = read_certificate(path)
    settings = read_acme_settings() if path.name == cockpit.CERTIFICATE_NAME else None
    return CertificateStatus(
        path=str(path),
        certificate=certificate,
        acme_directory=settings.directory if settings else "",
        renews=certificate.renewal_time if settings else None,
    )
