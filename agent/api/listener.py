"""Starts and stops the units that serve the API on this node."""

from __future__ import annotations

from agent.api.model import ApiSettings
from agent.configuration import Section
from agent.core import ports
from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.node import stack

SOCKET_UNIT, SERVICE_UNIT = "slipway-rest.socket", "slipway-rest.service"
SECONDS = 60


def apply_settings(settings: ApiSettings, _node: str) -> list[str]:
    """Open or close the port, and return the problems. Raises SlipwayError."""
    if not settings.enabled:
        run(["systemctl", "stop", SOCKET_UNIT, SERVICE_UNIT], timeout=SECONDS)
        return []
    installed = stack.load_installed()
    if installed and not installed.has_role(stack.WEB):
        return [f"the API needs the role {stack.WEB}, which this node's stack lacks"]
    try:
        # The socket would start the service, but later than the first client's timeout.
        run(["systemctl", "start", SOCKET_UNIT, SERVICE_UNIT], timeout=SECONDS)
    except CommandFailed:
        return [f"port {ports.API} cannot be opened; see: journalctl -b -u 'slipway-rest.*'"]
    return []


def read_state() -> str:
    """Return the service's state, such as "active", "inactive" or "failed"."""
    argv = ["systemctl", "is-active", SERVICE_UNIT]
    return run(argv, check=False, timeout=SECONDS).stdout.strip() or "unknown"


SECTION = Section(name="api", type=ApiSettings, default=ApiSettings(), apply=apply_settings)
