"""Start the services through which other members reach this node: tunnel, pcsd and libvirt."""

from __future__ import annotations

from collections.abc import Sequence

from agent.cluster import units
from agent.cluster.network import libvirt, tunnel
from agent.cluster.pacemaker import pcs
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.process import run
from agent.node.systemd import Systemd

SECONDS = 120


def start_tunnel_and_pcsd(
    folder: ClusterStateDir, addresses: Sequence[str], systemd: Systemd
) -> str:
    """Start the tunnel and pcsd, and return the token that this node's pcsd accepts.

    Idempotent: the token stays the same until it is rotated. Raises SlipwayError.
    """
    token = folder.read(folder.pcsd_token)
    if token is None:
        # On a former member, these units may still be running with the old certificates.
        for unit in (tunnel.UNIT, units.ENDPOINT):
            run(["systemctl", "stop", unit], timeout=SECONDS)
    start_transport(folder, addresses, systemd)
    if token is None:
        token = pcs.new_token()
        folder.write(folder.pcsd_token, token)
    pcs.add_pcsd_token(token)
    return token


def start_transport(folder: ClusterStateDir, addresses: Sequence[str], systemd: Systemd) -> None:
    """Start the services with the node's current certificate. Raises SlipwayError."""
    if not folder.revoked.exists():
        folder.write(folder.revoked, "", secret=False)
    if tunnel.configure(addresses, folder):
        systemd.restart(tunnel.UNIT)
    units.start_transport_units(systemd)
    libvirt.link_certificates(folder)
    libvirt.reload_certificates(systemd)
