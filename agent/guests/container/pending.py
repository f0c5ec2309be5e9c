"""Describes the changes that wait for a container's restart, and how to revert them. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from agent.guests.container.model import NicDetails, RunningSettings
from agent.guests.pending import PendingChange, Undo, format_value

_NIC_KEYS = ("name", "bridge", "vlan", "rate", "mtu", "mac", "addresses", "gateways")


def list_changes(now: RunningSettings, later: RunningSettings) -> Iterator[PendingChange]:
    """Compare the settings that are in effect with the stored ones."""
    # No request removes the limit of the RAM or of the swap.
    restoring: dict[str, dict[str, Any]] = {
        "memory_bytes": {"memory": str(now.memory_bytes)} if now.memory_bytes else {},
        "swap_bytes": {} if now.swap_bytes is None else {"swap": str(now.swap_bytes)},
        "cores": {"cores": str(now.cores or "all")},
        **{key: {key: getattr(now, key)} for key in ("cpu_weight", "nesting", "binds", "devices")},
    }
    for key, fields in restoring.items():
        yield from _compare(key, getattr(now, key), getattr(later, key), "set", fields)
    plugged = {nic.id: nic for nic in now.nics}
    for nic in later.nics:
        if before := plugged.pop(nic.id, None):
            yield from _compare_nic(before, nic)
        else:
            yield from _compare(nic.id, None, nic.mac, "nic.remove", {"nic": nic.id})
    for nic in plugged.values():
        yield from _compare(f"NIC {nic.mac}", nic.mac, None, "", {})


def _compare_nic(now: NicDetails, later: NicDetails) -> Iterator[PendingChange]:
    for key in _NIC_KEYS:
        fields = {"interface" if key == "name" else key: getattr(now, key) or 0}
        if key in ("addresses", "gateways"):
            fields = {"addresses": now.addresses or ("dhcp",), "gateways": now.gateways}
        values = getattr(now, key), getattr(later, key)
        yield from _compare(f"{now.id} {key}", *values, "nic.set", {"nic": now.id, **fields})


def _compare(
    setting: str, now: object, later: object, verb: str, fields: dict[str, Any]
) -> Iterator[PendingChange]:
    if now != later:
        undo = Undo(operation=f"container.{verb}", request=fields) if fields else None
        yield PendingChange(
            setting=setting, current=format_value(now), next=format_value(later), undo=undo
        )
