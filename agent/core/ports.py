"""The ports on which nodes listen; docs/network.md has them for people."""

from __future__ import annotations

NTP = 123
WEB = 9090
PCSD = 2224
ENROLMENT = 2226
# Where each member offers its templates to the others, and tells them how it is.
TEMPLATES = 2227
OVERVIEW = 2228
LIBVIRT = 16514
CSYNC2 = 30865
# Of a quorum device's server.
QNETD = 5403
# Corosync's knet has a port for each of its eight links.
COROSYNC = "5405-5412"
# Memory and disks of machines that move, as libvirt chooses them for QEMU.
MIGRATION = "49152-49215"


def endpoint(host: str, port: int = ENROLMENT) -> str:
    """HOST:PORT as it stands in a URL; an IPv6 address in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
