"""The TLS settings that a site has given QEMU itself. libvirt's qemu.conf describes them."""

from __future__ import annotations

import re
from pathlib import Path
from tempfile import NamedTemporaryFile

from agent.core.model import LenientModel
from agent.core.process import run
from agent.core.text_encoding import decode_pem, find_certificates
from agent.guests.vm.migration import certificates

QEMU_CONF = Path("/etc/libvirt/qemu.conf")
# libvirt prefers this directory to the default one.
PREFERRED_FOLDER = Path("/etc/pki/libvirt-migrate")
FOLDER_KEY, DEFAULT_FOLDER_KEY = "migrate_tls_x509_cert_dir", "default_tls_x509_cert_dir"


class SiteCertificates(LenientModel):
    """The public files of a node's QEMU, as PEM. A missing one is empty."""

    ca: str = ""
    server: str = ""
    client: str = ""


def _read_settings() -> dict[str, str]:
    text = QEMU_CONF.read_text(errors="replace") if QEMU_CONF.exists() else ""
    settings = re.findall(r"""(?m)^\s*(\w+)\s*=\s*["']?([^"'#\n]*?)\s*(?:["'#]|$)""", text)
    # libvirt uses the first value of a key that occurs twice.
    return dict(reversed(settings))


def has_site_settings() -> bool:
    """Return whether the site has set up QEMU's TLS in its own way, which Slipway leaves alone."""
    settings = _read_settings()
    return (
        PREFERRED_FOLDER.exists()
        or (not certificates.IDENTITY.parent.exists() and any(certificates.FOLDER.glob("*")))
        or bool(settings.keys() & {FOLDER_KEY, DEFAULT_FOLDER_KEY})
        or settings.get("group", "root") not in (certificates.QEMU_GROUP, "root")
    )


def verifies_clients() -> bool:
    """Return whether QEMU requires a certificate from a migration's source."""
    settings = _read_settings()
    default = settings.get("default_tls_x509_verify", "1")
    return settings.get("migrate_tls_x509_verify", default) != "0"


def read_certificates() -> SiteCertificates:
    """Read the site's certificates. One without its key counts as missing. Raises OSError."""
    settings = _read_settings()
    default = settings.get(DEFAULT_FOLDER_KEY, certificates.FOLDER)
    preferred = PREFERRED_FOLDER if PREFERRED_FOLDER.exists() else default
    folder = Path(settings.get(FOLDER_KEY, preferred))
    if folder == certificates.FOLDER and certificates.IDENTITY.parent.exists():
        return SiteCertificates()
    found = {}
    for name in SiteCertificates.model_fields:
        path, key = folder / f"{name}-cert.pem", folder / f"{name}-key.pem"
        if path.exists() and (name == "ca" or key.exists()):
            # The file may also hold the key.
            found[name] = "".join(find_certificates(decode_pem(path.read_bytes())))
    return SiteCertificates(**found)


def explain_distrust(source: SiteCertificates, target: SiteCertificates, node: str) -> str:
    """Return why QEMU would fail to connect to the target `node`, or ""."""
    if not _is_trusted(target.server, source.ca, "sslserver", "-verify_hostname", node):
        return f"{node} has no server certificate with that name that QEMU here trusts"
    if not _is_trusted(source.client, target.ca, "sslclient"):
        return f"QEMU here has no client certificate that {node} trusts"
    return ""


def _is_trusted(certificate: str, ca: str, purpose: str, *options: str) -> bool:
    with NamedTemporaryFile("w") as file:
        file.write(f"{ca}\n")
        file.flush()
        trust = ("-trusted", file.name, "-partial_chain", "-purpose", purpose)
        return not run(
            ["openssl", "verify", *trust, *options], input=certificate, check=False
        ).status
