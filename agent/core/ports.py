"""The ports on which nodes listen. docs/network.md documents them."""

from __future__ import annotations

NTP = 123
WEB = 9090
API = 8006
PCSD = 2224
# pcsd itself listens here on loopback, behind a proxy. Only root can bind this port.
PCSD_BACKEND = 224
ENROLMENT = 2226
# Each member serves its container templates and its status to the other members.
TEMPLATES = 2227
OVERVIEW = 2228
# Members forward operations to each other here, with mutual TLS and without the tunnel.
OPERATIONS = 2229
LIBVIRT = 16514
CSYNC2 = 30865
# The quorum device's server listens here.
QNETD = 5403
# Corosync's knet has a port for each of its eight links.
COROSYNC = "5405-5412"
# libvirt assigns these to QEMU for the memory and disks of migrating VMs.
MIGRATION = "49152-49215"
CEPH_MONITOR = 3300
# The range is that of the OSDs and managers.
CEPH = (CEPH_MONITOR, "6800-7568")
# The firewall's mark on members' packets to those ports.
CEPH_MARK = "0x63657068"


def format_host(host: str) -> str:
    """Put an IPv6 address in brackets, as URLs and HOST:PORT need it."""
    return f"[{host}]" if ":" in host else host


def format_endpoint(host: str, port: int = ENROLMENT) -> str:
    """Format HOST:PORT for a URL, with an IPv6 address in brackets."""
    return f"{format_host(host)}:{port}"
