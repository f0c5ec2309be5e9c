"""Two-factor authentication: the TOTP secret that an account's app and PAM share."""

from __future__ import annotations

import pwd
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote, urlencode

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run

# PAM reads the secrets here, see config-templates/package/usr/share/pam-configs.
FOLDER = Path("/var/lib/slipway/second-factor")
ISSUER = "Slipway"
# A code is valid once, for 90 seconds. Three attempts are allowed in 30 seconds.
SETTINGS = (
    "--time-based",
    "--disallow-reuse",
    "--minimal-window",
    "--rate-limit=3",
    "--rate-time=30",
)


@dataclass(frozen=True)
class Enrolment:
    """A new second factor: the otpauth:// URI for the app, and single-use recovery codes."""

    uri: str
    codes: tuple[str, ...]


def enrol_user(user: str, node: str, folder: Path = FOLDER) -> Enrolment:
    """Create a second factor for an account. `node` is the FQDN that the app shows.

    Raises SlipwayError if the account is unknown or already has one, and CommandFailed.
    """
    try:
        # Active Directory ignores the case of the name; PAM uses this canonical spelling.
        user = pwd.getpwnam(user).pw_name
    except KeyError:
        raise SlipwayError(f"the node knows no account {user}", code=ErrorCode.NOT_FOUND) from None
    secret = folder / user
    if secret.exists():
        raise SlipwayError(
            f"{user} has a second factor",
            hint=f"remove it first: slipway sign-in delete {user}",
            code=ErrorCode.CONFLICT,
        )
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    quiet = ["--quiet", "--force", "--no-confirm", f"--secret={secret}"]
    run(["google-authenticator", *SETTINGS, *quiet])
    key, *lines = secret.read_text().splitlines()
    label = quote(f"{ISSUER}:{user}@{node}", safe=":@")
    uri = f"otpauth://totp/{label}?{urlencode({'secret': key, 'issuer': ISSUER})}"
    return Enrolment(uri, tuple(line for line in lines if line.isdigit()))


def delete_second_factor(user: str, folder: Path = FOLDER) -> None:
    """Delete an account's second factor. Raises SlipwayError if it has none."""
    enrolled = [path for path in folder.glob("*") if path.name == user]
    if not enrolled:
        raise SlipwayError(f"{user} has no second factor on this node", code=ErrorCode.NOT_FOUND)
    enrolled[0].unlink()


def render_qr_code(text: str) -> str:
    """Render the text as a QR code for a terminal. Raises ToolMissing, CommandFailed."""
    return run(["qrencode", "--type=ANSIUTF8", "--output=-"], input=text).stdout
