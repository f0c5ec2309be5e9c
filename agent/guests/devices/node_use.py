"""Finds the disks and NICs through which the node itself uses a device."""

from __future__ import annotations

import errno
import json
import os
import re
from collections.abc import Iterator
from pathlib import Path

from agent.core.process import run

SYSFS = Path("/sys")


def list_node_uses(device: Path, *, idle_counts: bool = True) -> Iterator[str]:
    """Describe what the node would lose with a device, which is given by its directory in sysfs.

    idle_counts: also name a disk with an array or volume group that is active, but not in use. The
    node may have activated a guest's own at boot.
    """
    for name in _list_below(device, "block"):
        # With NVMe's multipathing, the controller has only a hidden path to the disk.
        disk = re.sub(r"^(nvme[0-9]+)c[0-9]+", r"\1", name)
        if is_disk_claimed(disk) if idle_counts else _is_busy(SYSFS / "block" / disk):
            yield f"the disk /dev/{disk}"
    for name in _list_below(device, "class/net"):
        if any((SYSFS / "class/net" / name).glob("upper_*")) or _has_address(name):
            yield f"the NIC {name}"


def is_disk_claimed(name: str) -> bool:
    """Return whether a file system, swap, ZFS, LVM or an array has a disk or a partition of it."""
    try:
        os.close(os.open(f"/dev/{name}", os.O_RDONLY | os.O_EXCL | os.O_NONBLOCK))
    except OSError as error:
        return error.errno == errno.EBUSY
    return False


def _list_below(device: Path, folder: str) -> list[str]:
    real = device.resolve()
    return sorted(x.name for x in (SYSFS / folder).glob("*") if x.resolve().is_relative_to(real))


def _is_busy(block: Path) -> bool:
    above = [*block.glob("holders/*"), *(each.parent for each in block.glob("*/partition"))]
    return any(map(_is_busy, above)) if above else is_disk_claimed(block.name)


def _has_address(nic: str) -> bool:
    listed = run(["ip", "-json", "address", "show", "dev", nic], check=False).stdout or "[]"
    return any(x.get("scope") == "global" for row in json.loads(listed) for x in row["addr_info"])
