"""Reads the state and counters of this node's VMs."""

from __future__ import annotations

import stat
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from agent.monitoring.inventory.model import GuestUsage
from agent.node import hypervisor
from agent.node.hypervisor import RUNNING_VMS
from agent.storage.sources import DeviceSource

PID_FILES = RUNNING_VMS
BLOCK_DEVICES = Path("/sys/class/block")
QCOW2_MAGIC, QCOW2_SIZE = b"QFI\xfb", slice(24, 32)


def read_active_vms() -> dict[str, GuestUsage]:
    """Return the state and process of the active VMs, by name. Raises TransientError."""
    active = hypervisor.list_active_vms()
    return {
        name: GuestUsage(paused=not runs, process=_find_qemu(name)) for name, runs in active.items()
    }


def _find_qemu(name: str) -> int:
    with suppress(OSError, ValueError):
        return int((PID_FILES / f"{name}.pid").read_text())
    return 0


def parse_statistics(values: Mapping[str, Any]) -> dict[str, int]:
    """Convert libvirt's statistics of a VM to fields of GuestUsage. Pure."""

    def add(device: str, counter: str) -> int:
        indexes = range(values.get(f"{device}.count", 0))
        return sum(values.get(f"{device}.{index}.{counter}", 0) for index in indexes)

    limit, used = values.get("balloon.maximum", 0), values.get("balloon.rss", 0)
    # Only a guest with a balloon driver reports its usage. Others are measured from outside.
    if values.get("balloon.usable") and values.get("balloon.available"):
        used = values["balloon.available"] - values["balloon.usable"]
    return {
        "cores": values.get("vcpu.current", 0),
        "memory_limit_bytes": limit << 10,
        "memory_used_bytes": max(min(used, limit), 0) << 10,
        "read_bytes": add("block", "rd.bytes"),
        "written_bytes": add("block", "wr.bytes"),
        "received_bytes": add("net", "rx.bytes"),
        "sent_bytes": add("net", "tx.bytes"),
    }


def read_disk_size(disk: DeviceSource, pools: Mapping[str, Path]) -> int:
    """Return the size of a disk; 0 if it is not a file or an active device.

    libvirt could tell it, but would block all its clients on a storage server that is down.
    """
    path = pools[disk.pool] / disk.name if disk.pool in pools else Path(disk.path)
    with suppress(OSError):
        found = path.stat()
        if stat.S_ISBLK(found.st_mode):
            return int((BLOCK_DEVICES / path.resolve().name / "size").read_text()) * 512
        if stat.S_ISREG(found.st_mode) and disk.format == "qcow2":
            with path.open("rb", buffering=0) as file:
                header = file.read(QCOW2_SIZE.stop)
            return int.from_bytes(header[QCOW2_SIZE]) if header.startswith(QCOW2_MAGIC) else 0
        if stat.S_ISREG(found.st_mode) and disk.format in ("", "raw"):
            return found.st_size
    return 0
