"""Verify before each write that the disks are still those that the plan was made for.

A kernel name does not identify a disk: it can be reassigned when a disk is removed or a controller
is reset.
"""

from __future__ import annotations

import json
from collections.abc import Iterable

from agent.core.errors import SlipwayError
from agent.core.process import run
from installer.plan.model import PlannedDisk

# The inventory reads the same lsblk columns.
IDENTITY_COLUMNS = ("serial", "wwn", "size")


def verify_planned_disks(disks: Iterable[PlannedDisk]) -> None:
    """Raise SlipwayError if a disk that the plan writes to is missing or was replaced."""
    planned = {
        disk.path: (disk.serial, disk.wwn, disk.size_bytes)
        for disk in disks
        if disk.use != "untouched"
    }
    columns = ",".join(("path", *IDENTITY_COLUMNS))
    argv = ["lsblk", "--json", "--bytes", "--nodeps", "--output", columns, *planned]
    # If a disk is missing, lsblk omits it and exits with an error.
    stdout = run(argv, check=False).stdout
    nodes = json.loads(stdout)["blockdevices"] if stdout else []
    found = {node["path"]: tuple(node[key] or "" for key in IDENTITY_COLUMNS) for node in nodes}
    for path, identity in planned.items():
        if found.get(path) != identity:
            raise SlipwayError(
                "this is not the disk that the plan was made for; nothing more is written",
                where=path,
                hint=f"Planned (serial, WWN, bytes): {identity!r}, "
                f"found: {found.get(path, 'no disk')!r}. Restart the installation.",
            )
