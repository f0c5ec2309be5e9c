"""Make libvirt listen for other members on port 16514, with the node's certificate.

libvirt expects certificates at fixed paths, which become symlinks to the node's files. The TLS
socket starts with libvirtd if they exist (libvirtd-tls.socket.d/slipway.conf).
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.process import run
from agent.node.systemd import Systemd

PLACE = Path("/etc/pki")
SOCKET, SERVICE = "libvirtd-tls.socket", "libvirtd.service"
SECONDS = 60


def member_uri(node: str) -> str:
    """Return the URI of a member's libvirt."""
    return f"qemu+tls://{node}/system"


def certificate_symlinks(
    folder: ClusterStateDir, place: Path = PLACE
) -> Mapping[Path, Path | None]:
    """Return the target of each symlink that libvirt needs.

    None means that the link must not exist: an empty revocation list keeps libvirt from starting.
    """
    revoked = folder.revoked if folder.read(folder.revoked) else None
    return {
        place / "CA/cacert.pem": folder.authority,
        place / "CA/cacrl.pem": revoked,
        # The name in libvirtd.conf's example of crl_file; it is not libvirt's default.
        place / "CA/crl.pem": revoked,
        place / "libvirt/servercert.pem": folder.certificate,
        place / "libvirt/private/serverkey.pem": folder.key,
        place / "libvirt/clientcert.pem": folder.certificate,
        place / "libvirt/private/clientkey.pem": folder.key,
    }


def link_certificates(folder: ClusterStateDir, place: Path = PLACE) -> bool:
    """Create the symlinks, and return whether any changed. Raises OSError."""
    changed = {
        link: target
        for link, target in certificate_symlinks(folder, place).items()
        if target != (link.readlink() if link.is_symlink() else None)
    }
    for link, target in changed.items():
        if link.is_symlink():
            link.unlink()
        if target is not None:
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(target)
    return bool(changed)


def reload_certificates(systemd: Systemd) -> None:
    """Make a running libvirt load the current certificates. Guests keep running.

    Raises TransientError or CommandFailed.
    """
    service, socket = systemd.units([SERVICE, SOCKET])
    if service.active_state != "active":
        return
    if socket.active_state == "active":
        run(["virt-admin", "server-update-tls", "libvirtd"], timeout=SECONDS)
    else:
        # systemd passes sockets to libvirtd only at startup.
        systemd.restart(SERVICE)
        systemd.prove([SERVICE, SOCKET])


def stop_listening(systemd: Systemd, place: Path = PLACE) -> None:
    """Stop listening for members.

    Guests keep running. Raises TransientError, CommandFailed or OSError.
    """
    for link in certificate_symlinks(ClusterStateDir(), place):
        if link.is_symlink():
            link.unlink()
    run(["systemctl", "stop", SOCKET], timeout=SECONDS)
    if systemd.is_active(SERVICE):
        systemd.restart(SERVICE)
        systemd.prove([SERVICE])
