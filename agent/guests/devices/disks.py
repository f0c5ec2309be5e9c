"""Checks a disk of the node before a VM gets it."""

from __future__ import annotations

import re
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError
from agent.guests.devices.node_use import is_disk_claimed
from agent.storage.guest_devices import LUN


def check_whole_disk(path: str) -> str:
    """Return the path of a disk that the node does not use. Raises SlipwayError."""
    # The node's device-mapper volumes and arrays belong to its storages.
    if not LUN.fullmatch(path) or re.search("/(dm-uuid-(?!mpath)|lvm-|md-)", path):
        raise SlipwayError(
            "name a disk by its ID, because other names can change at a reboot",
            where=path,
            hint="To list the IDs, run: ls -l /dev/disk/by-id",
            code=ErrorCode.INVALID,
        )
    if not Path(path).is_block_device():
        raise SlipwayError("this node has no such disk", where=path, code=ErrorCode.NOT_FOUND)
    if is_disk_claimed(Path(path).resolve().name):
        raise SlipwayError(
            "the node uses this disk",
            where=path,
            hint=f"To see how, run: lsblk --fs {path}",
            code=ErrorCode.CONFLICT,
        )
    return path
