"""The node's identity and capabilities, as shown in its status."""

from __future__ import annotations

import os
from pathlib import Path

from agent import __version__
from agent.first_boot.status import Node
from agent.node.address import address_of, web_url

KVM = Path("/dev/kvm")


def kvm_present(device: Path = KVM) -> bool:
    """Return whether KVM is usable. Its device may exist and still fail to open."""
    try:
        os.close(os.open(device, os.O_RDWR | os.O_CLOEXEC))
    except OSError:
        return False
    return True


def facts(fqdn: str, interface: str) -> Node:
    """Read the node's address and KVM support. Raises ToolMissing."""
    address = address_of(interface)
    return Node(
        fqdn=fqdn,
        address=address,
        web_url=web_url(address),
        kvm="present" if kvm_present() else "absent",
        version=__version__,
    )
