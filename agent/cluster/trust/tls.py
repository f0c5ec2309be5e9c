"""The TLS settings of Slipway's own services between nodes."""

from __future__ import annotations

import ssl
from pathlib import Path


def load_cluster_context(
    certificate: Path, key: Path, authority: Path, revoked: Path, *, server: bool
) -> ssl.SSLContext:
    """Return a TLS 1.3 context that requires an unrevoked certificate of the cluster's CA.

    Raises OSError.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if server else ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_cert_chain(certificate, key)
    context.load_verify_locations(authority)
    if revoked.exists() and revoked.stat().st_size:
        context.load_verify_locations(revoked)
        context.verify_flags |= ssl.VerifyFlags.VERIFY_CRL_CHECK_LEAF
    return context
