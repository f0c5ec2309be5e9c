"""Reserve space for the system in a ZFS pool that it shares with guests."""

from __future__ import annotations

from agent.core.process import run

# Bytes to reserve in addition to those that the system already uses.
RESERVED_BYTES = 4 << 30


def system_dataset() -> str:
    """Return the root dataset; empty if the root file system is not ZFS."""
    asked = ["findmnt", "--noheadings", "--output", "FSTYPE,SOURCE", "/"]
    words = run(asked, check=False).stdout.split()
    return words[1] if words[:1] == ["zfs"] else ""


def has_reservation(dataset: str) -> bool:
    """Return whether the dataset has a reservation of any size."""
    asked = ["zfs", "get", "-H", "-o", "value", "reservation", dataset]
    return run(asked, check=False).stdout.strip() not in ("none", "-", "")


def reserve_space(dataset: str) -> None:
    """Set the dataset's reservation, taking at most half of the free space."""
    output = run(["zfs", "list", "-H", "-p", "-o", "used,available", dataset]).stdout
    used, available = map(int, output.split())
    run(["zfs", "set", f"reservation={used + min(RESERVED_BYTES, available // 2)}", dataset])
