"""Send every event to the server that the kernel command line names, if any.

Unlike webhooks, which the answer file configures, this server also receives the events from before
an answer file is found.
"""

from __future__ import annotations

from pydantic import SecretStr

from agent.core.errors import SlipwayError
from installer.core.command_line import parameter
from installer.core.web_server import Server
from installer.report.delivery import Delivery
from installer.report.events import Event

NAME = "slipway.events"
INSECURE = "slipway.answer-insecure"
# The longest time that an unresponsive server can delay the reboot.
CLOSE_SECONDS = 60.0


def event_server(command_line: str) -> Server | None:
    """Return the configured event server, or None. Raises SlipwayError for an insecure URL."""
    url = parameter(command_line, NAME)
    if not url:
        return None
    if not url.startswith("https://") and INSECURE not in command_line.split():
        raise SlipwayError(
            f"{NAME} is not an https:// URL",
            hint=f"Use https, or add {INSECURE} to send events unencrypted.",
        )
    token = parameter(command_line, f"{NAME}-token")
    fingerprint = parameter(command_line, f"{NAME}-fingerprint").replace(":", "").lower()
    key = f"{NAME}-fingerprint"
    return Server(url, fingerprint, SecretStr(token) if token else None, key)


class ToServer:
    """A listener that POSTs every event to a server, in order, in the background."""

    def __init__(self, server: Server) -> None:
        self._delivery = Delivery(NAME, server)

    def __call__(self, event: Event) -> None:
        self._delivery.send(event.model_dump(mode="json"))

    def close(self, seconds: float = CLOSE_SECONDS) -> str:
        """Wait up to `seconds` for pending events. Return the last error, or ""."""
        return self._delivery.close(seconds)
