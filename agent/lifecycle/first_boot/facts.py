"""The node's identity and capabilities, as shown in its status."""

from __future__ import annotations

import os
from pathlib import Path

from agent import __version__
from agent.lifecycle.first_boot.status import NodeFacts
from agent.node.address import read_interface_address, web_url

KVM_DEVICE = Path("/dev/kvm")


def has_kvm(device: Path = KVM_DEVICE) -> bool:
    """Return whether KVM is usable. Its device may exist and still fail to open."""
    try:
        os.close(os.open(device, os.O_RDWR | os.O_CLOEXEC))
    except OSError:
        return False
    return True


def read_node_facts(fqdn: str, interface: str) -> NodeFacts:
    """Read the node's address and KVM support. Raises ToolMissing."""
    address = read_interface_address(interface)
    return NodeFacts(
        fqdn=fqdn,
        address=address,
        web_url=web_url(address),
        kvm="present" if has_kvm() else "absent",
        version=__version__,
    )
