"""Data types that describe VMs and containers alike."""

from __future__ import annotations

from typing import Literal

from agent.core.model import Model
from agent.guests.definitions.model import JsonGuestKind

GuestPowerState = Literal["running", "paused", "stopped", "other"]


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
