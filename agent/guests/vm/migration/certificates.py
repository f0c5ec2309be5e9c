"""The certificates with which QEMU encrypts a live migration.

An escaped guest could read QEMU's key, so the key must be good for nothing else. Each node signs it
with a CA of its own, whose key is discarded at once, and which only other members' QEMU trusts.
libvirt and its AppArmor profile use FOLDER by default, and QEMU reads it for every migration.
"""

from __future__ import annotations

import secrets
import shutil
from collections.abc import Collection
from datetime import UTC, datetime
from pathlib import Path

from agent.cluster.trust import authority
from agent.cluster.trust.authority import CertificateAuthority
from agent.core.files import write_atomically
from agent.core.lock import file_lock

FOLDER = Path("/etc/pki/qemu")
# This holds the node's certificate, key and CA in one file, so that they are replaced together.
IDENTITY = FOLDER / "slipway/identity.pem"
# NODE.pem is that member's CA.
PEERS = FOLDER / "slipway/peers"
TRUSTED = FOLDER / "ca-cert.pem"
IDENTITY_LINKS = ("server-cert.pem", "server-key.pem", "client-cert.pem", "client-key.pem")
LOCK = Path("/run/slipway/migration-certificates.lock")
QEMU_GROUP = "libvirt-qemu"
_BEGIN = "-----BEGIN CERTIFICATE-----"


def ensure_identity(own: str) -> str:
    """Create or renew QEMU's key and certificate if necessary, and return their CA as PEM."""
    now = datetime.now(UTC)
    with file_lock(LOCK):
        if not IDENTITY.exists() or _is_outdated(IDENTITY.read_text(), own, now):
            _create_identity(own, now)
        for link in (FOLDER / name for name in IDENTITY_LINKS):
            if not link.is_symlink():
                link.symlink_to(IDENTITY.relative_to(FOLDER))
        return _read_own_ca()


def trust_member(node: str, ca: str, members: Collection[str]) -> None:
    """Make QEMU trust a member's CA, and no longer trust former members. Raises SlipwayError."""
    now, text = datetime.now(UTC), authority.to_pem(authority.load_certificate(ca))
    with file_lock(LOCK):
        write_atomically(PEERS / f"{node}.pem", text, mode=0o644)
        # QEMU looks for its own CA only among the first 16, and rejects a file with an expired one.
        trusted = [_read_own_ca()]
        for path in sorted(PEERS.glob("*.pem")):
            peer = path.read_text()
            if path.stem in members and authority.is_valid(authority.load_certificate(peer), now):
                trusted.append(peer)
            else:
                path.unlink()
        write_atomically(TRUSTED, "".join(trusted), mode=0o644)


def _is_outdated(identity: str, own: str, now: datetime) -> bool:
    certificate = authority.load_certificate(identity)
    return authority.node_name(certificate) != own or authority.is_renewal_due(certificate, now)


def _create_identity(own: str, now: datetime) -> None:
    IDENTITY.parent.mkdir(parents=True, exist_ok=True)
    # The key inherits the directory's group.
    shutil.chown(IDENTITY.parent, group=QEMU_GROUP)
    IDENTITY.parent.chmod(0o2750)
    for folder in (FOLDER.parent, FOLDER):
        folder.chmod(0o755)
    ca = CertificateAuthority.create(f"Migration {secrets.token_hex(8)}", now)
    key = authority.new_key()
    certificate = authority.to_pem(ca.sign(key.public_key(), own, (), now))
    text = certificate + authority.key_pem(key) + authority.to_pem(ca.certificate)
    write_atomically(IDENTITY, text, mode=0o640)


def _read_own_ca() -> str:
    return _BEGIN + IDENTITY.read_text().rpartition(_BEGIN)[2]
