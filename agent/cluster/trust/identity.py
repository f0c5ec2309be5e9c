"""The node's keys and certificate in the cluster."""

from __future__ import annotations

import datetime
from collections.abc import Sequence
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from agent.cluster.trust import authority
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.state_dir import ClusterStateDir


def ensure_node_key(folder: ClusterStateDir) -> ec.EllipticCurvePrivateKey:
    """Return the node's key, creating it if necessary. Raises SlipwayError if it is damaged."""
    return ensure_key(folder, folder.key)


def ensure_key(folder: ClusterStateDir, path: Path) -> ec.EllipticCurvePrivateKey:
    """Return the key in a file, creating it if necessary. Raises SlipwayError."""
    text = folder.read(path)
    if text is None:
        text = authority.key_pem(authority.new_key())
        folder.write(path, text)
    return authority.load_key(text)


def read_node_certificate(folder: ClusterStateDir) -> x509.Certificate | None:
    """Return the node's certificate, if it has one. Raises SlipwayError if it is damaged."""
    text = folder.read(folder.certificate)
    return None if text is None else authority.load_certificate(text)


def issue_own_certificate(
    folder: ClusterStateDir, own: CertificateAuthority, name: str, addresses: Sequence[str]
) -> x509.Certificate:
    """Issue the first member's own certificate, unless it exists."""
    certificate = read_node_certificate(folder)
    if certificate is None:
        now = datetime.datetime.now(datetime.UTC)
        certificate = own.sign(ensure_node_key(folder).public_key(), name, addresses, now)
        folder.write(folder.certificate, authority.to_pem(certificate), secret=False)
    return certificate
