"""Checks the network settings and SSH keys of a guest of either kind."""

from __future__ import annotations

import re
from typing import Annotated

from pydantic import AfterValidator, Field

from agent.core.errors import ErrorCode, SlipwayError
from agent.guests.containers import query

DEFAULT_BRIDGE = "vmbr0"
MAX_SSH_KEYS = 32
_SSH_KEY = re.compile(
    r"(ssh|ecdsa|sk)-[A-Za-z0-9@.-]+ AAAA[A-Za-z0-9+/]{40,3000}={0,2}( .{0,300})?"
)


def _check_ssh_key(key: str) -> str:
    key = " ".join(key.split())
    # The value is not quoted, because it may be a private key.
    if not _SSH_KEY.fullmatch(key) or not key.isprintable():
        raise ValueError("this is not an SSH public key, such as the line in ~/.ssh/id_ed25519.pub")
    return key


SshKeys = Annotated[
    tuple[Annotated[str, AfterValidator(_check_ssh_key)], ...], Field(max_length=MAX_SSH_KEYS)
]


def check_bridge(bridge: str, vlan: int = 0) -> None:
    """Raise SlipwayError unless this node has the bridge, and the bridge can carry the VLAN."""
    query.check_bridge(bridge)
    # Such a bridge would ignore the tag, and connect the guest to the untagged network.
    if vlan and not query.is_vlan_aware(bridge):
        raise SlipwayError(
            f"the bridge {bridge} is not VLAN-aware, so it cannot carry VLAN {vlan}",
            hint="See 'VLANs on a bridge' in docs/network.md.",
            code=ErrorCode.INVALID,
        )
