"""The mutual TLS tunnel that protects services without authentication of their own.

These services listen only on loopback. stunnel accepts their ports on the node's addresses, and
admits clients with a certificate from the cluster CA. An nftables rule redirects outgoing
connections to these ports through stunnel, which verifies the remote member in the same way.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from agent.cluster.previous_release import channels
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import ports
from agent.core.files import write_if_changed
from agent.core.template import render

STUNNEL = Path("/etc/stunnel/slipway.conf")
REDIRECT = Path("/etc/slipway/tunnel.nft")
UNIT = "stunnel@slipway.service"
# Each service's name, its port, and the local port on which stunnel accepts outgoing connections.
PORTS = (("pcsd", ports.PCSD, 22400),)


def tunnel_hostname(node: str) -> str:
    """Return a member's host name for services behind the tunnel, which see it at 127.0.0.1."""
    return f"{node}.tunnel"


def render_configurations(addresses: Sequence[str], folder: ClusterStateDir) -> dict[Path, str]:
    """Render the configuration of stunnel and nftables for a node with these addresses."""
    every = (*PORTS, *channels.TUNNELS)
    values: dict[str, object] = {"addresses": addresses, "folder": folder}
    values["ports"] = every if channels.is_served() else PORTS
    values["revoked"] = bool(folder.read(folder.revoked))
    return {
        STUNNEL: render("agent/etc/stunnel/slipway.conf", **values),
        # Closed ports are redirected too, so that their clients can never send anything in clear.
        REDIRECT: render("agent/etc/slipway/tunnel.nft", ports=every),
    }


def configure(addresses: Sequence[str], folder: ClusterStateDir) -> bool:
    """Write the configuration, and return whether it changed. Raises OSError."""
    files = render_configurations(addresses, folder)
    return any([write_if_changed(path, text, mode=0o644) for path, text in files.items()])
