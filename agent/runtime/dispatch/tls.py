"""Mutual TLS between the members' services.

The tunnel cannot carry identities, because it lends the node's certificate to its local clients.
These contexts need the node's key, which only root can read.
"""

from __future__ import annotations

import ssl
from collections.abc import Mapping
from typing import Any

from agent.cluster.trust.state_dir import ClusterStateDir
from agent.cluster.trust.tls import load_cluster_context


def make_tls_context(folder: ClusterStateDir, *, server: bool) -> ssl.SSLContext:
    """Return a context that requires an unrevoked certificate of the cluster. Raises OSError."""
    return load_cluster_context(
        folder.certificate, folder.key, folder.authority, folder.revoked, server=server
    )


def parse_peer_name(certificate: Mapping[str, Any] | None) -> str:
    """Return the node name in a verified certificate; the enrolment service's has none."""
    subject = dict(pair for part in (certificate or {}).get("subject", ()) for pair in part)
    return str(subject.get("commonName", ""))
