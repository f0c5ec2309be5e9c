"""Wipe the metadata at both ends of a device or of a range on it."""

from __future__ import annotations

from agent.core.process import run

# Every label lies within this distance of a device's start or end: partition tables, LVM, md, ZFS
# and LUKS with its second header.
END_BYTES = 16 * 2**20


def zero_ends(device: str, start_bytes: int, size_bytes: int) -> None:
    """Zero the first and the last END_BYTES of a range on the device, or all of a short range.

    wipefs only erases the signatures that libblkid knows, and ZFS still finds a label in what
    remains. Raises CommandFailed if the device is in use.
    """
    if size_bytes <= 2 * END_BYTES:
        _zero(device, start_bytes, size_bytes)
        return
    _zero(device, start_bytes, END_BYTES)
    _zero(device, start_bytes + size_bytes - END_BYTES, END_BYTES)


def _zero(device: str, offset: int, length: int) -> None:
    # blkdiscard opens the device exclusively, so it refuses one that is mounted or held.
    run(["blkdiscard", "--zeroout", f"--offset={offset}", f"--length={length}", device])
