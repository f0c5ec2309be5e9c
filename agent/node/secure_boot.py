"""The Secure Boot state, and whether the kernel trusts the site's module signing key."""

from __future__ import annotations

from pathlib import Path

from cryptography import x509

# The variable's name with the UEFI specification's global vendor id; byte 5 is its value.
VARIABLE = "firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
# The certificate of the site's module signing key, in DER for the firmware and mokutil(1).
CERTIFICATE = Path("/usr/share/slipway/site-modules.der")


def is_enabled(sys: Path = Path("/sys")) -> bool:
    """Return whether Secure Boot is enabled. `sys` is the mount point of sysfs."""
    try:
        return (sys / VARIABLE).read_bytes()[4:5] == b"\1"
    except OSError:
        return False


def is_module_signing_key_trusted(
    proc: Path = Path("/proc"), certificate: Path = CERTIFICATE
) -> bool:
    """Return whether the kernel has the site's certificate, from the firmware's `db` or from shim.
    Raises OSError, ValueError.
    """
    subject = x509.load_der_x509_certificate(certificate.read_bytes()).subject
    name = subject.rfc4514_string().removeprefix("CN=")
    return f" {name}: " in (proc / "keys").read_text()
