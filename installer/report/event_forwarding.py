"""Send every event to the server that the kernel command line names, if any.

Unlike webhooks, which the answer file configures, this server also receives the events from before
an answer file is found.
"""

from __future__ import annotations

from pydantic import SecretStr

from agent.core.errors import SlipwayError
from agent.core.http_endpoint import HttpEndpoint
from installer.core.kernel_cmdline import find_kernel_parameter
from installer.report.delivery import DeliveryQueue
from installer.report.events import Event

EVENTS_PARAMETER = "slipway.events"
INSECURE_PARAMETER = "slipway.answer-insecure"
# The longest time that an unresponsive server can delay the reboot.
CLOSE_TIMEOUT_SECONDS = 60.0


def parse_event_server(command_line: str) -> HttpEndpoint | None:
    """Return the configured event server, or None. Raises SlipwayError for an insecure URL."""
    url = find_kernel_parameter(command_line, EVENTS_PARAMETER)
    if not url:
        return None
    if not url.startswith("https://") and INSECURE_PARAMETER not in command_line.split():
        raise SlipwayError(
            f"{EVENTS_PARAMETER} is not an https:// URL",
            hint=f"Use https, or add {INSECURE_PARAMETER} to send events unencrypted.",
        )
    token = find_kernel_parameter(command_line, f"{EVENTS_PARAMETER}-token")
    fingerprint = (
        find_kernel_parameter(command_line, f"{EVENTS_PARAMETER}-fingerprint")
        .replace(":", "")
        .lower()
    )
    key = f"{EVENTS_PARAMETER}-fingerprint"
    return HttpEndpoint(url, fingerprint, SecretStr(token) if token else None, key)


class EventForwarder:
    """A listener that POSTs every event to a server, in order, in the background."""

    def __init__(self, server: HttpEndpoint) -> None:
        self._delivery = DeliveryQueue(EVENTS_PARAMETER, server)

    def __call__(self, event: Event) -> None:
        self._delivery.send(event.model_dump(mode="json"))

    def close(self, seconds: float = CLOSE_TIMEOUT_SECONDS) -> str:
        """Wait up to `seconds` for pending events. Return the last error, or ""."""
        return self._delivery.close(seconds)
