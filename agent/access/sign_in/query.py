"""Read the login settings that this node's files have."""

from __future__ import annotations

from pathlib import Path

from agent.access.sign_in import plan
from agent.access.sign_in.model import SignIn
from agent.access.sign_in.plan import Feature

ROOT = Path("/")
PAM_AUTH_PATH = "/etc/pam.d/common-auth"


def locate(path: str) -> Path:
    """Return the file that an absolute path names on this node."""
    return ROOT / path.lstrip("/")


def read_files(feature: Feature) -> dict[str, str]:
    """Return the contents of those files of a feature that exist. Raises OSError."""
    found = (path for path in feature.paths if locate(path).exists())
    return {path: locate(path).read_bytes().decode(errors="replace") for path in found}


def is_enabled_in_pam(feature: Feature) -> bool:
    """Return whether PAM uses the feature's module. Raises OSError."""
    lines = locate(PAM_AUTH_PATH).read_text(errors="replace").splitlines()
    return any(feature.pam_text in line.partition("#")[0] for line in lines)


def read_own_settings() -> SignIn:
    """Return the settings in force, without any feature whose files [sign-in] cannot express."""
    directory = plan.parse_directory_files(read_files(plan.DIRECTORY))
    totp_files = plan.digest_files(plan.render_totp_files(SignIn(second_factor="totp")))
    has_totp = plan.digest_files(read_files(plan.TOTP)) == totp_files
    return SignIn(
        second_factor="totp" if has_totp and is_enabled_in_pam(plan.TOTP) else "none",
        directory=directory if directory and is_enabled_in_pam(plan.DIRECTORY) else None,
    )
