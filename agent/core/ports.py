"""The ports on which nodes listen. docs/network.md documents them."""

from __future__ import annotations

SSH = 22
DHCP_CLIENT = 68
NTP = 123
WEB = 9090
API = 8006
PCSD = 2224
# pcsd itself listens here on loopback, behind a proxy. Only root can bind this port.
PCSD_BACKEND = 224
ENROLMENT = 2226
# Members exchange operations, reports, firmware state and templates here, with mutual TLS.
OPERATIONS = 2229
LIBVIRT = 16514
# These are open only for members of the previous release; see agent.cluster.previous_release.
TEMPLATES, OVERVIEW, CSYNC2 = 2227, 2228, 30865
# The quorum device's server listens here.
QNETD = 5403
# Corosync's knet has a port for each of its eight links.
COROSYNC = "5405-5412"
# libvirt assigns these to QEMU for the memory and disks of migrating VMs.
MIGRATION = "49152-49215"
CEPH_MONITOR = 3300
# The range is that of the OSDs and managers.
CEPH = (CEPH_MONITOR, "6800-7568")
# Each mirror has one of these.
DRBD = range(7788, 7796)
# The firewall's mark on members' packets to the ports of Ceph and DRBD.
CEPH_MARK = "0x63657068"

# Every list of reserved ports comes from this table, whose keys are a protocol and a purpose.
RESERVED: dict[tuple[str, str], tuple[int | str, ...]] = {
    ("tcp", "management"): (SSH, API, WEB),
    ("tcp", "cluster"): (PCSD, ENROLMENT, OPERATIONS, LIBVIRT, MIGRATION),
    ("tcp", "the previous release"): (TEMPLATES, OVERVIEW, CSYNC2),
    ("tcp", "Ceph"): CEPH,
    ("tcp", "DRBD"): (f"{DRBD[0]}-{DRBD[-1]}",),
    ("udp", "management"): (DHCP_CLIENT,),
    ("udp", "cluster"): (NTP, COROSYNC),
}


def find_purpose(protocol: str, port: int) -> str:
    """Return what a port is reserved for, or ""."""
    for (kind, purpose), ranges in RESERVED.items():
        for first, _, last in (str(each).partition("-") for each in ranges):
            if kind == protocol and int(first) <= port <= int(last or first):
                return purpose
    return ""


def format_host(host: str) -> str:
    """Put an IPv6 address in brackets, as URLs and HOST:PORT need it."""
    return f"[{host}]" if ":" in host else host


def format_endpoint(host: str, port: int = ENROLMENT) -> str:
    """Format HOST:PORT for a URL, with an IPv6 address in brackets."""
    return f"{format_host(host)}:{port}"
