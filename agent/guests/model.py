"""Data types that describe VMs and containers alike."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import AfterValidator

from agent.core.model import Model
from agent.ownership.keys import JsonGuestKind

GuestPowerState = Literal["running", "paused", "stopped", "other"]
MAX_NAME_BYTES = 255


def _check_guest_name(name: str, *, dash: bool = False) -> str:
    is_plain = name.isprintable() and "/" not in name and (dash or not name.startswith("-"))
    if not is_plain or name in ("", ".", "..") or len(name.encode()) > MAX_NAME_BYTES:
        raise ValueError(f"invalid guest name: {name[:MAX_NAME_BYTES]!r}")
    return name


# The name of an existing guest, which no program can take for an option or a path.
GuestName = Annotated[str, AfterValidator(_check_guest_name)]
# It may begin with a dash, for operations that pass it to programs only as an option's value.
PowerName = Annotated[str, AfterValidator(lambda name: _check_guest_name(name, dash=True))]


class Guest(Model):
    """A guest that is defined or running on this node. memory_bytes is 0 if there is no limit."""

    kind: JsonGuestKind
    name: str
    state: GuestPowerState
    cores: float
    memory_bytes: int
    start_at_boot: bool
    addresses: tuple[str, ...] = ()


class GuestOwner(Model):
    """A guest of the cluster, and the node that owns it."""

    kind: JsonGuestKind
    name: str
    node: str
