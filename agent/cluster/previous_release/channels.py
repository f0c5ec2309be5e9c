"""Whether this member serves the previous release's ports, and the units that do so."""

from __future__ import annotations

from pathlib import Path

from agent.core import ports

TEMPLATE_SERVER = "slipway-template-server.service"
SOCKETS = ("slipway-template-server.socket", "csync2.socket")
UNITS = (*SOCKETS, TEMPLATE_SERVER)
# The previous release has enabled this unit on every member, so an upgraded one begins to serve.
MARKER = Path("/etc/systemd/system/sockets.target.wants", SOCKETS[0])
# These are rows of agent.cluster.network.tunnel.PORTS.
TUNNELS = (
    ("csync2", ports.CSYNC2, 22401),
    ("templates", ports.TEMPLATES, 22402),
    ("overview", ports.OVERVIEW, 22403),
)


def is_served() -> bool:
    """Return whether the ports are open. Only then does the tunnel lead to other members' ports."""
    return MARKER.is_symlink()


def list_open_ports() -> tuple[int | str, ...]:
    """Return the TCP ports that the firewalls must protect besides the cluster's."""
    return ports.RESERVED["tcp", "the previous release"] if is_served() else ()


def format_template_url(address: str, path: str) -> str:
    """Return the URL of a path in the template store of the member at this address."""
    return f"http://{ports.format_endpoint(address, ports.TEMPLATES)}/{path}"
