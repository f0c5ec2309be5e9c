"""The TLS settings of Slipway's own services between nodes."""

from __future__ import annotations

import ssl
from pathlib import Path

from agent.core.tls_client import create_client_context


def load_cluster_context(
    certificate: Path, key: Path, authority: Path, revoked: Path, *, server: bool
) -> ssl.SSLContext:
    """Return a TLS 1.3 context that requires an unrevoked certificate of the cluster's CA.

    Raises OSError.
    """
    if server:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(authority)
    else:
        context = create_client_context(ca=authority)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.load_cert_chain(certificate, key)
    if revoked.exists() and revoked.stat().st_size:
        context.load_verify_locations(revoked)
        context.verify_flags |= ssl.VerifyFlags.VERIFY_CRL_CHECK_LEAF
    return context
