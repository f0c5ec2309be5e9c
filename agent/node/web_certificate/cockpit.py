"""Cockpit's certificate directory, in which the last certificate in alphabetical order wins."""

from __future__ import annotations

from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.node.web_certificate.pem import KeyPair

FOLDER = Path("/etc/cockpit/ws-certs.d")
CERTIFICATE_NAME, KEY_NAME = "50-slipway.cert", "50-slipway.key"
CHECKER = "/usr/lib/cockpit/cockpit-certificate-ensure"
SECONDS = 120


def find_served_certificate() -> Path | None:
    """Return the certificate that Cockpit loads when it starts."""
    return max((*FOLDER.glob("*.cert"), *FOLDER.glob("*.crt")), default=None)


def create_missing_certificate() -> None:
    """Have Cockpit create its self-signed certificate if it has none. Raises SlipwayError."""
    run([CHECKER], timeout=SECONDS)


def require_precedence() -> None:
    """Raise SlipwayError if Cockpit would prefer another file to Slipway's certificate."""
    served = find_served_certificate()
    if served and served.name > CERTIFICATE_NAME:
        raise SlipwayError(
            f"Cockpit would continue to use {served}",
            hint=f"Move that file out of {FOLDER}, and repeat the command.",
            code=ErrorCode.CONFLICT,
        )


def install_key_pair(pair: KeyPair) -> None:
    """Install the pair if Cockpit accepts it. Raises SlipwayError or OSError.

    The files are written and checked beside the directory, so a full disk changes nothing.
    """
    FOLDER.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(prefix=".slipway-", dir=FOLDER.parent) as top:
        staged = Path(top, "cockpit", "ws-certs.d")
        write_atomically(staged / KEY_NAME, pair.key)
        write_atomically(staged / CERTIFICATE_NAME, pair.chain, mode=0o644)
        try:
            run([CHECKER, "--check"], env={"XDG_CONFIG_DIRS": top}, timeout=SECONDS)
        except CommandFailed as error:
            reason = error.output.rpartition(": ")[2]
            raise SlipwayError(
                f"Cockpit rejects the certificate: {reason}", code=ErrorCode.INVALID
            ) from error
        key = FOLDER / KEY_NAME
        if not key.exists() or key.read_bytes() != pair.key.encode():
            # Cockpit does not start with a mismatched pair. If the power fails between these
            # steps, it finds no certificate of ours, and uses its self-signed one.
            (FOLDER / CERTIFICATE_NAME).unlink(missing_ok=True)
        (staged / KEY_NAME).replace(key)
        (staged / CERTIFICATE_NAME).replace(FOLDER / CERTIFICATE_NAME)


def delete_key_pair() -> None:
    """Delete Slipway's certificate and its key."""
    for name in (CERTIFICATE_NAME, KEY_NAME):
        (FOLDER / name).unlink(missing_ok=True)
