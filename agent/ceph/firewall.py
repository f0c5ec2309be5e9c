"""Closes Ceph's ports to all hosts but the members and the monitors."""

from __future__ import annotations

from agent.ceph.model import CephConfig
from agent.cluster import peer_config
from agent.cluster.network import firewall
from agent.core.files import write_atomically


def restrict_ports(config: CephConfig) -> None:
    """Admit only the configured addresses. It must succeed before a daemon starts.

    Raises SlipwayError or OSError.
    """
    text = "".join(f"{address}\n" for address in config.addresses)
    if not firewall.CEPH_PEERS.exists() or firewall.CEPH_PEERS.read_text() != text:
        write_atomically(firewall.CEPH_PEERS, text)
    peer_config.refresh_peer_config()
