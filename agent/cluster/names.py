"""This node's name, and the validation of node names and cluster addresses."""

from __future__ import annotations

import ipaddress
import re
import socket
from collections.abc import Iterable
from contextlib import suppress

from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import NODE_NAME

# Corosync's transport knet has links 0 to 7.
MAXIMUM_ADDRESSES = 8


def local_node_name(folder: ClusterStateDir = ClusterStateDir()) -> str:
    """Return this node's name. A member keeps its cluster name even if its host name changes."""
    # Only root can read the member's name.
    with suppress(PermissionError):
        return (folder.read(folder.member) or "").strip() or socket.gethostname()
    return socket.gethostname()


def describe_hostname_mismatch() -> str:
    """Return advice if the host name differs from the member's name, or ""."""
    own, now = local_node_name(), socket.gethostname()
    if own == now:
        return ""
    return f"the cluster knows {now} as {own}; restore the host name: hostnamectl hostname {own}"


def check_node_name(name: str) -> str:
    """Validate and return a node name. Raises SlipwayError."""
    if not re.fullmatch(NODE_NAME, name):
        raise SlipwayError(
            f'"{name}" is not the name of a node',
            hint="use lower-case letters, digits and hyphens, at most 63",
            code=ErrorCode.INVALID,
        )
    return name


def check_addresses(addresses: Iterable[str]) -> tuple[str, ...]:
    """Validate 1 to 8 distinct IP addresses, and return them normalized. Raises SlipwayError."""
    try:
        checked = tuple(str(ipaddress.ip_address(address)) for address in addresses)
    except ValueError as error:
        raise SlipwayError(str(error), code=ErrorCode.INVALID) from error
    if not 1 <= len(checked) <= MAXIMUM_ADDRESSES:
        raise SlipwayError(
            f"a node has 1 to {MAXIMUM_ADDRESSES} addresses, not {len(checked)}",
            code=ErrorCode.INVALID,
        )
    if len(set(checked)) != len(checked):
        raise SlipwayError("an address is given twice", code=ErrorCode.INVALID)
    return checked
