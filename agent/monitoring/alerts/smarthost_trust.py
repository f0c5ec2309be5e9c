"""Verifies the smarthost's certificate for dma, which can only compare a fingerprint.

After the certificate's renewal, dma keeps its mail queued until the new one has been verified.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from pydantic import ValidationError

from agent.core.errors import TransientError
from agent.core.files import write_atomically
from agent.core.model import LenientModel
from agent.monitoring.alerts import smtp, spool
from agent.monitoring.alerts.settings import AlertSettings

PATH = Path("/run/slipway/smarthost.json")
# The seconds between verifications, and the same while mail waits or nothing is verified.
INTERVAL, RETRY_INTERVAL = 3600.0, 300.0


class Verification(LenientModel):
    """The last verification of a smarthost.

    Attributes:
        fingerprint: That of the verified certificate; empty if there is none.
        error: Why the certificate is not trusted.
        needs_sni: It is trusted, but dma would get another, which is not.
        is_complete: The server has answered, and has a trusted certificate or no TLS.
    """

    smarthost: str
    time: float | None = None
    fingerprint: str = ""
    error: str = ""
    needs_sni: bool = False
    is_complete: bool = False


def read_verification(chosen: AlertSettings) -> Verification:
    """Return the last verification, or an empty one if it does not apply to these settings."""
    with suppress(FileNotFoundError, ValidationError):
        found = Verification.model_validate_json(PATH.read_bytes())
        if found.smarthost == chosen.smarthost and not chosen.smarthost_fingerprint:
            return found
    return Verification(smarthost=chosen.smarthost)


def verify_if_due(chosen: AlertSettings, now: float) -> bool:
    """Verify the smarthost when it is due, and return whether it was. Raises OSError."""
    if not chosen.smarthost or chosen.smarthost_fingerprint:
        return False
    last = read_verification(chosen)
    is_settled = last.is_complete and spool.find_oldest_queue_time() is None
    if last.time is not None and 0 <= now - last.time < (
        INTERVAL if is_settled else RETRY_INTERVAL
    ):
        return False
    try:
        found = Verification(
            smarthost=chosen.smarthost, fingerprint=smtp.verify_smarthost(chosen), is_complete=True
        )
    except smtp.UntrustedServerError as error:
        found = Verification(smarthost=chosen.smarthost, error=error.message)
    except smtp.SniRequiredError:
        found = Verification(smarthost=chosen.smarthost, needs_sni=True, is_complete=True)
    except TransientError:
        # A server that is down says nothing about its certificate.
        found = last.model_copy(update={"is_complete": False})
    write_atomically(PATH, found.model_copy(update={"time": now}).model_dump_json())
    return True
