"""The operations of the hooks that mount a container's disks and grants."""

from __future__ import annotations

from pathlib import Path

from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import query
from agent.guest_model.lxc.grants import STAGING
from agent.guests.container import attachment, grants
from agent.guests.devices.directories import release_folder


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


@operation("container.stage", role=Role.ROOT, changes=True)
def stage_grants(request: MountRequest) -> None:
    """Provide the directories and devices of a container that is about to start."""
    grants.stage_grants(request.name, ContainerConfig(request.source.read_text()))


@operation("container.unstage", role=Role.ROOT, changes=True)
def unstage_grants(request: ReleaseRequest) -> None:
    """Unmount them on the node, once the container has its own mounts."""
    release_folder(STAGING / request.name)
