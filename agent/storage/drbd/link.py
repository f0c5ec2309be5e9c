"""Connects this node's device to the other host, with a secret by which they authenticate.

The secret is derived from Corosync's key, so it is stored nowhere, and changes after a member has
been removed. DRBD needs it only while it connects, so changing it interrupts nothing.
"""

from __future__ import annotations

import hashlib
import hmac

from agent.cluster.names import local_node_name
from agent.cluster.paths import SHARED_SECRET
from agent.core import ports
from agent.core.files import write_atomically, write_if_changed
from agent.node.config import ROLLBACK_SNAPSHOT_MARKER
from agent.storage.drbd import netlink
from agent.storage.drbd.state import RUNTIME, CopyState, locate_marker, read_state
from agent.storage.model import Drbd

PROTOCOL_C = 3
OPTIONS: netlink.NetOptions = {
    "protocol": PROTOCOL_C,
    "allow-two-primaries": True,
    "verify-alg": "sha1",
    "max-buffers": 8192,
    # The intervals are in seconds, and the timeouts in tenths.
    "connect-int": 5,
    "ping-int": 5,
    "ping-timeout": 30,
    "timeout": 40,
    "ko-count": 15,
}
MAX_SECRET_CHARACTERS = 63


def uses_secret(mirror: Drbd) -> bool:
    """Return whether this node requires the other host to authenticate."""
    return locate_marker(mirror, "secret").exists()


def offers_secret(mirror: Drbd) -> bool:
    """Return whether it can. 0.4.0 knows no secret, so a rollback must no longer be possible."""
    return uses_secret(mirror) or not ROLLBACK_SNAPSHOT_MARKER.exists()


def agree_on_secret(mirror: Drbd, other: CopyState | None) -> None:
    """Use the current secret if both hosts offer to. A silent host changes nothing about that.

    Raises SlipwayError or OSError.
    """
    if other and other.offers_secret and offers_secret(mirror):
        write_if_changed(locate_marker(mirror, "secret"), "")
    elif other:
        locate_marker(mirror, "secret").unlink(missing_ok=True)
    options, applied = _list_secret_options(mirror), locate_marker(mirror, "applied", RUNTIME)
    is_applied = applied.exists() and applied.read_text() == _digest(options)
    if not (is_applied or read_state(mirror).is_idle):
        netlink.change_options(*_list_endpoints(mirror), options)
        write_atomically(applied, _digest(options))


def connect(mirror: Drbd, *, discard: bool) -> None:
    """Begin to connect. `discard` drops the writes that only this copy has.

    Raises SlipwayError or OSError.
    """
    secret = _list_secret_options(mirror)
    options = {**OPTIONS, **secret, "discard-my-data": discard}
    netlink.connect(mirror.volume_group, *_list_endpoints(mirror), options)
    write_atomically(locate_marker(mirror, "applied", RUNTIME), _digest(secret))


def _list_secret_options(mirror: Drbd) -> netlink.NetOptions:
    if not uses_secret(mirror):
        return {"cram-hmac-alg": "", "shared-secret": ""}
    purpose = f"slipway drbd {mirror.volume_group}".encode()
    secret = hmac.new(SHARED_SECRET.read_bytes(), purpose, "sha256").hexdigest()
    return {"cram-hmac-alg": "sha256", "shared-secret": secret[:MAX_SECRET_CHARACTERS]}


def _digest(options: netlink.NetOptions) -> str:
    return hashlib.sha256(repr(options).encode()).hexdigest()


def _list_endpoints(mirror: Drbd) -> tuple[netlink.Endpoint, netlink.Endpoint]:
    own, port = local_node_name(), ports.DRBD[mirror.number]
    return (mirror.find_address(own), port), (mirror.find_address(mirror.find_peer(own)), port)
