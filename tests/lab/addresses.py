"""The NICs and addresses of an emulated node."""

from __future__ import annotations

import json
from typing import Any

from image.tryout.install import SSH_PORT, find_free_port
from image.tryout.spec import PortForward, UserNetwork

MAC_0, MAC_1 = "52:54:00:00:00:01", "52:54:00:00:00:02"


def user_network(**more: Any) -> UserNetwork:
    """QEMU's network, with the node's SSH port within reach."""
    return UserNetwork((PortForward(find_free_port(), SSH_PORT),), **more)


def kept_addresses(shown: str) -> set[str]:
    """The addresses in `ip -json address` with their prefix, without IPv6's own of the link."""
    found = [item for link in json.loads(shown) for item in link["addr_info"]]
    return {f"{x['local']}/{x['prefixlen']}" for x in found if x["scope"] != "link"}
