"""The requests and results of the operations on containers."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field, SecretStr

from agent.core.model import LenientModel, Model
from agent.core.operation import ChangeRequest, Request, Secret
from agent.guest_model.metadata import GuestMetadata
from agent.guests.containers.model import MAX_NICS, MAX_VOLUMES, MountPath
from agent.guests.metadata import MetadataRequest
from agent.guests.model import GuestName
from agent.guests.networking import DEFAULT_BRIDGE, SshKeys
from agent.guests.numbers.model import GuestNumber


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


class NicSettings(Model):
    """The settings of a NIC. None is the default for a new NIC, and otherwise changes nothing.

    Attributes:
        vlan, rate: The VLAN tag, and the limit in Mbit/s. 0 means none.
        addresses: With prefix lengths, or "dhcp". Giving them also replaces the gateways.
    """

    bridge: str | None = None
    vlan: Annotated[int, Field(ge=0, le=4094)] | None = None
    rate: Annotated[int, Field(ge=0, le=1_000_000)] | None = None
    mac: str | None = None
    addresses: tuple[str, ...] = ()
    gateways: tuple[str, ...] = ()


class VolumeSettings(Model):
    """A new volume. By default, it is on the storage of the root disk."""

    path: MountPath
    size: str
    storage: str | None = None


class CreateRequest(MetadataRequest, NicSettings):
    """A new container. Sizes are written as 512M or 4G.

    Attributes:
        nics: The NICs after the first, whose settings are the request's own.
        any_node: Choose the member with the most room, even if the storage is not shared.
        number: The new guest's number. By default, it gets a free one when one is needed.
    """

    name: str
    template: str
    bridge: str | None = DEFAULT_BRIDGE
    memory: str = "512M"
    cores: str = "1"
    disk: str = "4G"
    storage: str | None = None
    start_at_boot: bool = False
    nics: Annotated[tuple[NicSettings, ...], Field(max_length=MAX_NICS - 1)] = ()
    volumes: Annotated[tuple[VolumeSettings, ...], Field(max_length=MAX_VOLUMES)] = ()
    password: Secret = SecretStr("")
    ssh_keys: SshKeys = ()
    start: bool = False
    any_node: bool = False
    number: GuestNumber | None = None


class CloneRequest(ChangeRequest, NicSettings):
    """Names a container and its clone. Bridge, VLAN, rate and storage default to the source's."""

    name: GuestName
    new: str
    linked: bool = False
    storage: str | None = None
    number: GuestNumber | None = None


class SetRequest(ContainerRequest, MetadataRequest):
    """New settings. None leaves a setting unchanged."""

    memory: str | None = None
    cores: str | None = None
    start_at_boot: bool | None = None


class RenameRequest(ContainerRequest):
    """Names a container and its new name."""

    new: str


class TemplateRequest(ContainerRequest):
    """Names a container that becomes a template, or with `undo` an ordinary container again."""

    undo: bool = False


class NicDetails(LenientModel):
    """A container's NIC. `id` is netN, and `name` is its name inside the container."""

    id: str
    name: str
    bridge: str
    mac: str
    vlan: int
    rate: int
    addresses: tuple[str, ...]
    gateways: tuple[str, ...]


class DiskDetails(LenientModel):
    """A container's disk. Commands call it `id`. `path` is empty if it is detached."""

    id: str
    path: str
    storage: str
    location: str
    size_bytes: int
    shared: bool


class ContainerDetails(LenientModel):
    """A container's stored settings. `pending` names those that wait for a restart."""

    name: str
    node: str
    state: str
    ha: bool
    memory_bytes: int
    cores: int | float
    start_at_boot: bool
    template: str
    metadata: GuestMetadata
    disks: tuple[DiskDetails, ...]
    nics: tuple[NicDetails, ...]
    snapshots: tuple[str, ...]
    pending: tuple[str, ...]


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
