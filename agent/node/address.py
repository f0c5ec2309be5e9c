"""This node's IP address, and the URL of its web interface."""

from __future__ import annotations

import json

from agent.core import ports
from agent.core.errors import CommandFailed
from agent.core.process import run

# Scopes of addresses that other hosts reach; the kernel's name for fec0::/10 is "site".
ROUTABLE_SCOPES = ("global", "site")


def read_interface_address(interface: str) -> str:
    """Return the interface's routable IP address, preferring IPv4; empty if it has none."""
    try:
        links = json.loads(run(["ip", "-j", "address", "show", "dev", interface]).stdout)
    except CommandFailed:
        return ""
    entries = [entry for link in links for entry in link.get("addr_info", [])]
    usable = [
        entry
        for entry in entries
        if entry["scope"] in ROUTABLE_SCOPES
        and not entry.get("tentative")
        and not entry.get("deprecated")
    ]
    usable.sort(key=lambda entry: str(entry["family"]))
    return str(usable[0]["local"]) if usable else ""


def web_url(address: str) -> str:
    """Return the URL of the web interface at this IP address; empty if the address is empty."""
    return f"https://{ports.format_endpoint(address, ports.WEB)}" if address else ""
