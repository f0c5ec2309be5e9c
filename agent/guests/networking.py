"""Checks the network settings and SSH keys of a guest of either kind."""

from __future__ import annotations

from typing import Annotated

from pydantic import AfterValidator, Field

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.request_fields import Option
from agent.core.ssh_keys import check_public_key
from agent.definitions.lxc import query

DEFAULT_BRIDGE = "vmbr0"
MAX_SSH_KEYS = 32
SshKeys = Annotated[
    tuple[Annotated[str, AfterValidator(check_public_key)], ...], Field(max_length=MAX_SSH_KEYS)
]
NAME_SERVERS = Option(
    "DNS server", "ADDRESS", "nameserver", aliases=("nameservers",), empty=("none", "")
)
SEARCH_DOMAINS = Option(
    "DNS search domain", "DOMAIN", "search-domain", aliases=("search-domains",), empty=("none", "")
)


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
