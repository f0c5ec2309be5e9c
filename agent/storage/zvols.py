"""Thin zvols: the ZFS property that the udev rule 90-slipway-zvol.rules acts on.

libvirt creates a thin zvol only if the request has no allocation. virt-install sends such a
request, but Cockpit does not.
"""

from __future__ import annotations

from pathlib import Path

from agent.core.process import run

ZVOLS = Path("/dev/zvol")

PROPERTY = "slipway:thin"


def is_thin_for_new_zvols(dataset: str) -> bool:
    """Return whether new zvols below the dataset are made thin. Raises ToolMissing."""
    return _read_property(dataset) == "on"


def is_thick(dataset: str) -> bool:
    """Return whether the administrator wants full reservations below the dataset."""
    return _read_property(dataset) == "off"


def _read_property(dataset: str) -> str:
    return run(["zfs", "get", "-H", "-o", "value", PROPERTY, dataset], check=False).stdout.strip()


def enable_thin_for_new_zvols(dataset: str) -> None:
    """Make new zvols below the dataset thin. Setting slipway:thin=off exempts a zvol."""
    run(["zfs", "set", f"{PROPERTY}=on", dataset])
