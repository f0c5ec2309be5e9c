"""The operation with which a member completes a copy."""

from __future__ import annotations

import os
from pathlib import Path

from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.core.process import run
from agent.storage.volumes.query import read_storages


class FlushRequest(Request):
    """A volume that has a file or device."""

    storage: str
    name: str


class FlushedVolume(LenientModel):
    """A volume's file or device, and its length in bytes."""

    path: Path
    size: int


@operation("storage.flush-volume", role=Role.OPERATOR, changes=False)
def flush_volume(request: FlushRequest) -> FlushedVolume:
    """Make a volume survive a power loss. libvirt does not flush an upload."""
    volume = read_storages().get_volume(request.storage, request.name)
    path = Path(volume.source.path)
    if path.is_relative_to("/dev"):
        # libvirt does not wait for the link to a ZFS volume that it has created.
        run(["udevadm", "wait", "--timeout=60", path], check=False)
    if not path.is_file() and not path.is_block_device():
        raise SlipwayError(f"{volume} has no file or device", code=ErrorCode.NOT_FOUND)
    run(["sync", path, *([path.parent] if path.is_file() else [])])
    with path.open("rb") as file:
        return FlushedVolume(path=path, size=file.seek(0, os.SEEK_END))
