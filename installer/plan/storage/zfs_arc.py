"""Calculate the size limit of the ZFS cache (ARC)."""

from __future__ import annotations

MIB = 2**20
MINIMUM_ARC_MIB = 64
MAXIMUM_DEFAULT_ARC_MIB = 16 * 1024
# This much RAM is kept for the rest of the system if the answer file requests too much.
RESERVED_MIB = 1024


def calculate_arc_max_bytes(memory_mib: int, asked_mib: int | None) -> int:
    """Return the value of zfs_arc_max. 0 uses the ZFS default.

    Without `asked_mib`, the limit is 10 % of RAM, between 64 MiB and 16 GiB, as in the Proxmox
    installer.
    """
    if asked_mib == 0:
        return 0
    if asked_mib is None:
        limit = min(round(memory_mib / 10), MAXIMUM_DEFAULT_ARC_MIB)
    else:
        limit = min(asked_mib, memory_mib - RESERVED_MIB)
    return max(limit, MINIMUM_ARC_MIB) * MIB
