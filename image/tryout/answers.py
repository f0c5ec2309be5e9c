"""Answer files for emulated servers."""

from __future__ import annotations

from typing import Any

import tomlkit

from image.tryout.layouts import DiskLayout

FQDN = "node1.lab.example.org"
# The password is unique, so a search finds any leak. Its special characters reveal any mangling by
# a shell, a template or a line format.
PASSWORD = """Zq7 "lab" & $(id) `id` 'pw' \\n %s:{{Kx4}}"""
# The guest address that QEMU's user-mode network expects.
ADDRESS = "10.0.2.15/24"
GATEWAY = "10.0.2.2"
DNS = "10.0.2.3"

AnswerTables = dict[str, Any]


def make_answer(layout: DiskLayout, public_key: str, *, dhcp: bool = False) -> AnswerTables:
    """Return a complete answer for the layout's disks and a single NIC.

    Args:
        dhcp: The node uses DHCP at every boot, and always gets the same address.
    """
    static = {"source": "from-answer", "cidr": ADDRESS, "gateway": GATEWAY, "dns": DNS}
    return {
        "global": {
            "country": "us",
            "fqdn": FQDN,
            "keyboard": "en-us",
            "mailto": "root@example.org",
            "timezone": "Europe/Berlin",
            "root-password": PASSWORD,
            "root-ssh-keys": [public_key],
        },
        "network": {"source": "dhcp"} if dhcp else static,
        "disk-setup": {**layout.disk_setup, "disk-list": list(layout.disks)},
    }


def format_answer_toml(content: AnswerTables) -> str:
    return tomlkit.dumps(content)
