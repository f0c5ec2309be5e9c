"""The requests and results of the operations on containers."""

from __future__ import annotations

from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Request
from agent.guests.model import GuestName


class ContainerQuery(Request):
    """Names a container to read."""

    name: GuestName


class ContainerRequest(ChangeRequest):
    """Names a container to change."""

    name: GuestName


class StopRequest(ContainerRequest):
    """Names a container to shut down, or with `force` to kill."""

    force: bool = False


class SnapshotRequest(ContainerRequest):
    """Names a container's snapshot."""

    snapshot: str


class NetworkRequest(ChangeRequest):
    """The NIC of a new container. Without addresses, it uses DHCP."""

    bridge: str | None = None
    addresses: tuple[str, ...] = ()
    gateways: tuple[str, ...] = ()


class CreateRequest(NetworkRequest):
    """A new container. Sizes are written as 512M or 4G, and `storage` names a data pool."""

    name: str
    template: str
    bridge: str | None = "vmbr0"
    memory: str = "512M"
    cores: str = "1"
    disk: str = "4G"
    storage: str | None = None
    start_at_boot: bool = False


class CloneRequest(NetworkRequest):
    """Names a container and its clone. The bridge defaults to that of the source."""

    name: GuestName
    new: str
    linked: bool = False


class ContainerSummary(LenientModel):
    """A container in a list. `state` is LXC's, and a limit of 0 means unlimited."""

    name: str
    state: str
    addresses: tuple[str, ...]
    memory_bytes: int
    cores: int | float
    disk_bytes: int
    start_at_boot: bool
    snapshots: tuple[str, ...]
    template: str
