"""The requests and results of the operations on containers."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import Field, SecretStr

from agent.access.model import PoolName
from agent.core.model import LenientModel, Model
from agent.core.operation import ChangeRequest, Request, Secret
from agent.definitions.guest_model.container import ContainerConfig
from agent.definitions.guest_model.metadata import GuestMetadata
from agent.definitions.lxc import config as lxc
from agent.definitions.lxc.model import MAX_NICS, MAX_VOLUMES, MountPath
from agent.guests.container.dns import DnsSettings, NameServers, SearchDomains
from agent.guests.container.interfaces import Interface
from agent.guests.metadata import Description, MetadataRequest
from agent.guests.model import GuestName
from agent.guests.networking import DEFAULT_BRIDGE, SshKeys
from agent.guests.numbers.model import GuestNumber
from agent.guests.vm.snapshots.model import MAX_DESCRIPTION_CHARACTERS

InterfaceName = Annotated[str, Field(pattern=r"^[A-Za-z][A-Za-z0-9_-]{1,14}$")]


class ContainerQuery(Request):
    """Names a container to read."""

    name: GuestName


class ContainerRequest(ChangeRequest):
    """Names a container to change."""

    name: GuestName


class RebootRequest(ContainerRequest):
    """Names a container to reboot. `timeout` is its time to shut down, unless it has the usual."""

    timeout: Annotated[int, Field(ge=1, le=86400)] | None = None


class StopRequest(RebootRequest):
    """Names a container to shut down, or with `force` to kill.

    With `no_kill`, a container that has not shut down after the timeout keeps running, unless
    Pacemaker kills it.
    """

    force: bool = False
    no_kill: bool = False


class SnapshotRequest(ContainerRequest):
    """Names a container's snapshot."""

    snapshot: str


class CreateSnapshotRequest(SnapshotRequest):
    """A new snapshot."""

    description: Annotated[Description, Field(max_length=MAX_DESCRIPTION_CHARACTERS)] = ""


class RollbackRequest(SnapshotRequest):
    """A rollback. With `force`, a running container is killed first."""

    force: bool = False


class SnapshotDetails(LenientModel):
    """A snapshot. `created` is in seconds since the epoch, or 0 if it was not recorded."""

    name: str
    created: int = 0
    description: str = ""


class NicSettings(Model):
    """The settings of a NIC. None is the default for a new NIC, and otherwise changes nothing.

    Attributes:
        vlan, rate: The VLAN tag, and the limit in Mbit/s. 0 means none.
        interface: Its name inside the container; by default, ethN for netN.
        mtu: 0 means that of the bridge.
        addresses: With prefix lengths, or "dhcp". Giving them also replaces the gateways.
    """

    bridge: str | None = None
    vlan: Annotated[int, Field(ge=0, le=4094)] | None = None
    rate: Annotated[int, Field(ge=0, le=1_000_000)] | None = None
    mac: str | None = None
    addresses: tuple[str, ...] = ()
    gateways: tuple[str, ...] = ()
    interface: InterfaceName | None = None
    mtu: Literal[0] | Annotated[int, Field(ge=576, le=65535)] | None = None


class NewNic(NicSettings):
    """A further NIC. `index` is the N of netN; by default, the lowest that is free."""

    index: Annotated[int, Field(ge=0, lt=MAX_NICS)] | None = None


class DnsRequest(Model):
    """New DNS settings. None leaves a setting unchanged."""

    nameservers: NameServers | None = None
    search_domains: SearchDomains | None = None

    def apply_dns(self, dns: DnsSettings) -> DnsSettings:
        """Return the settings with the requested values."""
        fields = set(DnsRequest.model_fields)
        return dns.model_copy(update=self.model_dump(include=fields, exclude_none=True))


class WeightRequest(Model):
    """A new share of contended CPUs, which is normally 100. None leaves it unchanged."""

    cpu_weight: Annotated[int, Field(ge=1, le=10_000)] | None = None

    def apply_weight(self, config: ContainerConfig) -> ContainerConfig:
        """Return the configuration with the requested weight."""
        if self.cpu_weight in (None, lxc.parse_settings(config.values).cpu_weight):
            return config
        return config.with_values({lxc.WEIGHT_KEY: (str(self.cpu_weight),)})


class VolumeSettings(Model):
    """A new volume. By default, it is on the storage of the root disk."""

    path: MountPath
    size: str
    storage: str | None = None


class CreateRequest(MetadataRequest, DnsRequest, WeightRequest, NicSettings):
    """A new container. Sizes are written as 512M or 4G.

    Attributes:
        nics: The NICs after the first, whose settings are the request's own.
        no_default_nic: The container has only the NICs in `nics`.
        cores: A CPU time quota, or "all".
        any_node: Choose the member with the most room, even if the storage is not shared.
        number: The new guest's number. By default, it gets a free one when one is needed.
    """

    name: str
    template: str
    bridge: str | None = DEFAULT_BRIDGE
    memory: str = "512M"
    swap: str = "0"
    cores: str = "1"
    disk: str = "4G"
    storage: str | None = None
    start_at_boot: bool = False
    nics: Annotated[tuple[NewNic, ...], Field(max_length=MAX_NICS)] = ()
    no_default_nic: bool = False
    volumes: Annotated[tuple[VolumeSettings, ...], Field(max_length=MAX_VOLUMES)] = ()
    password: Secret = SecretStr("")
    ssh_keys: SshKeys = ()
    start: bool = False
    any_node: bool = False
    number: GuestNumber | None = None
    pool: PoolName | None = None


class CloneRequest(ChangeRequest, NicSettings):
    """Names a container and its clone. Bridge, VLAN, rate and storage default to the source's."""

    name: GuestName
    new: str
    linked: bool = False
    description: Description | None = None
    storage: str | None = None
    number: GuestNumber | None = None
    pool: PoolName | None = None


class SetRequest(ContainerRequest, MetadataRequest, DnsRequest, WeightRequest):
    """New settings. None leaves a setting unchanged.

    With `revision`, from ContainerDetails, the change is refused if another has been made since.
    """

    revision: str = ""
    memory: str | None = None
    swap: str | None = None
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
    mtu: int


class DiskDetails(LenientModel):
    """A container's disk. Commands call it `id`. `path` is empty if it is detached.

    `storage_name` is the name for --storage, or empty if the node no longer has the storage.
    `volume` is its name in that storage, and `can_link` whether it can have linked clones.
    """

    id: str
    path: str
    storage: str
    storage_name: str
    volume: str
    location: str
    size_bytes: int
    shared: bool
    can_link: bool
    backup: bool = True


class RunningSettings(LenientModel):
    """The settings that can wait for a restart. A limit of 0, and no `swap_bytes`, is unlimited."""

    memory_bytes: int
    swap_bytes: int | None
    cores: int | float
    cpu_weight: int = lxc.DEFAULT_WEIGHT
    nics: tuple[NicDetails, ...]


class ContainerDetails(RunningSettings):
    """A container's stored settings.

    Attributes:
        revision: Changes with the container's configuration.
        pending: The names of the settings that wait for a restart.
        current: The settings that are in effect.
        interfaces: The network interfaces inside it, while it runs.
    """

    name: str
    node: str
    state: str
    ha: bool
    revision: str = ""
    start_at_boot: bool
    template: str
    metadata: GuestMetadata
    disks: tuple[DiskDetails, ...]
    spellings: dict[str, str]
    dns: DnsSettings
    snapshots: tuple[str, ...]
    pending: tuple[str, ...]
    current: RunningSettings
    interfaces: tuple[Interface, ...]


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
