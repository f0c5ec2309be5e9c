"""The operations of the hook that mounts a container's disks."""

from __future__ import annotations

from pathlib import Path

from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.definitions.lxc import query
from agent.guests.container import attachment


class ReleaseRequest(Request):
    """Names a container, and the id of the LXC process that runs the hook."""

    name: str
    monitor: int = 0


class MountRequest(ReleaseRequest):
    """Also names the configuration that the container starts from."""

    source: Path


@operation("container.mount", role=Role.ROOT, changes=True)
def mount_disks(request: MountRequest) -> None:
    """Mount the disks of a container that is about to start."""
    record = query.find_metadata(request.name, request.source.read_text())
    attachment.attach_disks(request.name, record, request.monitor)


@operation("container.release", role=Role.ROOT, changes=True)
def release_mounted_disks(request: ReleaseRequest) -> None:
    """Unmount the disks of a container that has stopped."""
    attachment.release_disks(request.name, monitor=request.monitor)
