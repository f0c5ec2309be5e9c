"""Mutual TLS between the members' services.

The tunnel cannot carry identities, because it lends the node's certificate to every local user.
These contexts need the node's key, which only root can read.
"""

from __future__ import annotations

import ssl
from collections.abc import Mapping
from typing import Any

from agent.cluster.trust.state_dir import ClusterStateDir


def make_tls_context(folder: ClusterStateDir, *, server: bool) -> ssl.SSLContext:
    """Return a context that requires an unrevoked certificate of the cluster. Raises OSError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if server else ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_cert_chain(folder.certificate, folder.key)
    context.load_verify_locations(folder.authority)
    if folder.read(folder.revoked):
        context.load_verify_locations(folder.revoked)
        context.verify_flags |= ssl.VerifyFlags.VERIFY_CRL_CHECK_LEAF
    return context


def parse_peer_name(certificate: Mapping[str, Any] | None) -> str:
    """Return the node name in a verified certificate; the enrolment service's has none."""
    subject = dict(pair for part in (certificate or {}).get("subject", ()) for pair in part)
    return str(subject.get("commonName", ""))
