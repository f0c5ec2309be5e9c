"""The Debian packages of the programs that a workstation may lack. Nodes have all of them."""

from __future__ import annotations

PROGRAMS = {
    "dnsmasq-base": ("dnsmasq",),
    "iproute2": ("ip",),
    "lvm2": ("pvs",),
    "network-manager": ("nmcli",),
    "nginx": ("nginx",),
    "udev": ("udevadm",),
    "util-linux": ("lsblk", "lscpu", "setpriv", "unshare", "wipefs"),
    "xorriso": ("xorriso",),
}


def find_debian_package(program: str) -> str | None:
    """Return the package that provides a program, if it is listed here."""
    return next((package for package, names in PROGRAMS.items() if program in names), None)
