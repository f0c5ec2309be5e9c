"""This node's part of a volume group's lock."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from pathlib import Path

from agent.core.caller import Role
from agent.core.lock import file_lock
from agent.core.operation import Request, operation
from agent.storage.model import VolumeGroup

FOLDER = Path("/run/slipway/volume-groups")
WRITERS = ("lvcreate", "lvextend", "lvremove", "lvrename", "vgextend")


class _Busy(Exception):
    """Another process has the file lock."""


def lock_locally(
    group: str, busy: Callable[[], object] | None = None, folder: Path = FOLDER
) -> AbstractContextManager[None]:
    """Exclude this node's other processes. Only the holder may have the cluster's record."""
    return file_lock(folder / f"{group}.lock", busy)


def is_changing(group: str, folder: Path = FOLDER) -> bool:
    """Return whether a process of this node may still write to the group's metadata."""

    def refuse() -> None:
        raise _Busy

    try:
        with lock_locally(group, refuse, folder):
            return is_lvm_writing()
    except _Busy:
        return True


def is_lvm_writing() -> bool:
    """Return whether LVM changes any group. A command that waits for I/O outlives its caller."""
    for path in Path("/proc").glob("[0-9]*/stat"):
        with suppress(OSError):
            name, _, rest = path.read_text(errors="replace").partition("(")[2].rpartition(") ")
            if name in WRITERS and not rest.startswith("Z"):
                return True
    return False


class GroupRequest(Request):
    """A shared volume group."""

    volume_group: VolumeGroup


@operation("storage.is-changing", role=Role.OPERATOR, changes=False)
def is_group_changing(request: GroupRequest) -> bool:
    """Return whether this node may still write to the metadata of a shared volume group."""
    return is_changing(request.volume_group)
