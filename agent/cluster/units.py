"""The systemd units of a member, in the order in which they start after a create or join."""

from __future__ import annotations

from agent.cluster.network import firewall, tunnel
from agent.core.process import run
from agent.node.systemd import Systemd

PCSD = "pcsd.service"
PCSD_SOCKETS = ("slipway-pcsd.socket", "slipway-pcsd-local.socket")
ENDPOINT = "slipway-enrolment.service"
# Their sockets start these, and they stop when they are idle.
ON_DEMAND = (ENDPOINT, PCSD)
# pcs needs these on a node before it can add the node.
TRANSPORT = (tunnel.UNIT, *PCSD_SOCKETS)
STOP_SECONDS = 120
# These run only on members.
SERVICES = (
    firewall.UNIT,
    "slipway-member.socket",
    "slipway-signer.socket",
    "slipway-enrolment.socket",
)


def start_units(systemd: Systemd, names: tuple[str, ...]) -> None:
    """Enable and start units, and wait for them. Raises TransientError."""
    systemd.bring_up(names)
    systemd.prove(names)


def start_transport_units(systemd: Systemd) -> None:
    """Start the tunnel and the sockets that start pcsd on demand. Raises SlipwayError."""
    if systemd.enabled(PCSD) and systemd.missing(PCSD_SOCKETS):
        # If pcsd starts at boot, it listens on the socket's port itself.
        run(["systemctl", "disable", "--now", PCSD], timeout=STOP_SECONDS)
    start_units(systemd, TRANSPORT)
