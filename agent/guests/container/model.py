"""The requests and results of the operations on containers."""

from __future__ import annotations

from typing import Annotated, Any, ClassVar, Literal

from pydantic import AfterValidator, Field, SecretStr, model_validator

from agent.access.model import NEW_POOL, PoolName
from agent.core.model import LenientModel, Model
from agent.core.operation import ChangeRequest, Request, Secret
from agent.core.request_fields import NONE, OPEN, Open, Option, Restriction
from agent.guest_model.container import ContainerConfig
from agent.guest_model.device_change import USUAL_CPU_WEIGHT
from agent.guest_model.grants import parse_grant
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc.model import MAX_NICS, MAX_VOLUMES, MountPath, check_mount_path
from agent.guest_model.metadata import GuestMetadata
from agent.guest_model.nics import MAC_OPTION, MTU_OPTION, RATE_OPTION, VLAN_OPTION
from agent.guest_model.port_policy import Guard, GuardChange, TrunksChange
from agent.guests.container.dns import DnsSettings, NameServers, SearchDomains
from agent.guests.container.interfaces import Interface
from agent.guests.metadata import Description, MetadataRequest
from agent.guests.model import GuestName
from agent.guests.networking import DEFAULT_BRIDGE, NAME_SERVERS, SEARCH_DOMAINS, SshKeys
from agent.guests.numbers.model import NEW_NUMBER, GuestNumber
from agent.guests.pending import PendingChange
from agent.guests.vm.snapshots.model import MAX_DESCRIPTION_CHARACTERS

InterfaceName = Annotated[str, Field(pattern=r"^[A-Za-z][A-Za-z0-9_-]{1,14}$")]
ShutdownSeconds = Annotated[
    Annotated[int, Field(ge=1, le=86400)] | None,
    OPEN,
    Option("time that it has to shut down; default: 60", "SECONDS"),
]
ForceAfterTimeout = Annotated[bool, OPEN, Option("kill it after the timeout instead of failing")]
NetworkFiles = Annotated[
    bool | None, OPEN, Option("write its network settings into its files; this is the default")
]
_MEMORY = Option("RAM limit", "SIZE")
_SWAP = Option("swap limit, or 0", "SIZE")
_CORES = Option("CPU time quota, such as 0.5, or all", "NUMBER")


class ContainerQuery(Request):
    """Names a container to read."""

    name: Open[GuestName]


class ContainerRequest(ChangeRequest):
    """Names a container to change."""

    name: Open[GuestName]


class RebootRequest(ContainerRequest):
    """Names a container to reboot. `timeout` is its time to shut down, unless it has the usual."""

    timeout: ShutdownSeconds = None
    force: Annotated[bool, OPEN, Option("kill its processes immediately")] = False
    force_after_timeout: ForceAfterTimeout = False


class StopRequest(RebootRequest):
    """Names a container to shut down, or with `force` to kill.

    Between members, `force_after_timeout` travels as its opposite, `no_kill`. The previous
    release knows only that, and kills the container unless it is sent.
    """

    @model_validator(mode="before")
    @classmethod
    def _read_no_kill(cls, values: Any) -> Any:
        if isinstance(values, dict) and isinstance(values.get("no_kill"), bool):
            values = dict(values)
            values["force_after_timeout"] = not values.pop("no_kill")
        return values

    def dump_given_values(self) -> dict[str, Any]:
        values = super().dump_given_values()
        values["no_kill"] = not values.pop("force_after_timeout", False)
        return values


class SnapshotRequest(ContainerRequest):
    """Names a container's snapshot."""

    snapshot: Open[str]


class CreateSnapshotRequest(SnapshotRequest):
    """A new snapshot."""

    description: Annotated[
        Description,
        Field(max_length=MAX_DESCRIPTION_CHARACTERS),
        OPEN,
        Option("notes about it", "TEXT"),
    ] = ""


class RollbackRequest(SnapshotRequest):
    """A rollback. With `force`, a running container is killed first."""

    force: Annotated[bool, OPEN, Option("kill a running container first")] = False
    start: Annotated[bool, OPEN, Option("start the container afterwards")] = False


class SnapshotDetails(LenientModel):
    """A snapshot. `created` is in seconds since the epoch, or 0 if it was not recorded."""

    name: str
    created: int = 0
    description: str = ""


class NicSettings(Model):
    """The settings of a NIC. None is the default for a new NIC, and otherwise changes nothing.

    Attributes:
        addresses: With prefix lengths, or "dhcp". Giving them also replaces the gateways.
    """

    OPTION_GROUP: ClassVar[str] = "NIC"

    bridge: Annotated[
        str | None,
        OPEN,
        Option(
            "bridge to connect to; a new NIC gets vmbr0, and a clone that of its source", "BRIDGE"
        ),
    ] = None
    vlan: Annotated[Annotated[int, Field(ge=0, le=4094)] | None, OPEN, VLAN_OPTION] = None
    rate: Annotated[Annotated[int, Field(ge=0, le=1_000_000)] | None, OPEN, RATE_OPTION] = None
    mac: Annotated[str | None, OPEN, MAC_OPTION] = None
    addresses: Annotated[
        tuple[str, ...],
        OPEN,
        Option(
            "ADDRESS/PREFIX, once each for IPv4 and IPv6; a new NIC uses dhcp", "ADDRESS", name="ip"
        ),
    ] = ()
    gateways: Annotated[
        tuple[str, ...],
        OPEN,
        Option("default gateway, once each for IPv4 and IPv6", "ADDRESS", name="gateway"),
    ] = ()
    interface: Annotated[
        InterfaceName | None,
        OPEN,
        Option("the NIC's name in the container; default: ethN for netN", "NAME"),
    ] = None
    mtu: Annotated[
        Literal[0] | Annotated[int, Field(ge=576, le=65535)] | None, OPEN, MTU_OPTION
    ] = None
    trunks: TrunksChange = None
    guard: GuardChange = None


class NewNic(NicSettings):
    """A further NIC. `index` is the N of netN; by default, the lowest that is free."""

    index: Annotated[
        Annotated[int, Field(ge=0, lt=MAX_NICS)] | None,
        OPEN,
        Option("call it netN; default: the lowest that is free", "N"),
    ] = None


class DnsRequest(Model):
    """New DNS settings. None leaves a setting unchanged."""

    OPTION_GROUP: ClassVar[str] = "DNS"

    nameservers: Annotated[NameServers | None, OPEN, NAME_SERVERS] = None
    search_domains: Annotated[SearchDomains | None, OPEN, SEARCH_DOMAINS] = None

    def apply_dns(self, dns: DnsSettings) -> DnsSettings:
        """Return the settings with the requested values."""
        fields = set(DnsRequest.model_fields)
        return dns.model_copy(update=self.model_dump(include=fields, exclude_none=True))


class WeightRequest(Model):
    """A new share of contended CPUs, which is normally 100. None leaves it unchanged."""

    cpu_weight: Annotated[
        Annotated[int, Field(ge=1, le=10_000)] | None,
        USUAL_CPU_WEIGHT,
        Option("share of contended CPUs; normally 100", "WEIGHT"),
    ] = None

    def apply_weight(self, config: ContainerConfig) -> ContainerConfig:
        """Return the configuration with the requested weight."""
        if self.cpu_weight in (None, lxc.parse_settings(config.values).cpu_weight):
            return config
        return config.with_values({lxc.WEIGHT_KEY: (str(self.cpu_weight),)})


class NestingRequest(Model):
    """Whether the container may mount /proc and /sys anew. None leaves that unchanged."""

    nesting: Annotated[
        bool | None,
        OPEN,
        Option("let it run containers and systemd's sandboxes; this is the default"),
    ] = None

    def apply_nesting(self, config: ContainerConfig) -> ContainerConfig:
        """Return the configuration with the requested setting."""
        if self.nesting is None:
            return config
        return config.with_values({lxc.NESTING_KEY: (str(int(self.nesting)),)})


def _parse_bind(text: str) -> str:
    grant = parse_grant("bind", text)
    check_mount_path(grant.path)
    return str(grant)


def _parse_device(text: str) -> str:
    return str(parse_grant("device", text))


class GrantsRequest(Model):
    """New directories and devices of the node. Each list replaces the previous one."""

    OPTION_GROUP: ClassVar[str] = "directories and devices of the node"

    binds: Annotated[
        Annotated[tuple[Annotated[str, AfterValidator(_parse_bind)], ...], Field(max_length=32)]
        | None,
        Restriction("binding a directory of the node"),
        Option(
            "directory or mapping to mount at PATH; append :ro, or :user=ID and :group=ID to "
            "choose who in the container is its owner",
            "SOURCE:PATH",
            name="bind",
            empty=NONE,
        ),
    ] = None
    devices: Annotated[
        Annotated[tuple[Annotated[str, AfterValidator(_parse_device)], ...], Field(max_length=32)]
        | None,
        Restriction("granting a device of the node"),
        Option(
            "device or directory in /dev, USB IDs, USB port or mapping; append :PATH to rename it, "
            "and :user=ID, :group=ID or :mode=0666 to let others than root open it",
            "DEVICE",
            name="device",
            empty=NONE,
        ),
    ] = None


class VolumeSettings(Model):
    """A new volume. By default, it is on the storage of the root disk."""

    path: Open[MountPath]
    size: Open[str]
    storage: Annotated[str | None, OPEN, Option("default: that of the root disk", "STORAGE")] = None


class CreateRequest(
    MetadataRequest, DnsRequest, WeightRequest, NestingRequest, NicSettings, GrantsRequest
):
    """A new container. Sizes are written as 512M or 4G.

    Attributes:
        nics: The NICs after the first, whose settings are the request's own.
    """

    name: Open[str]
    template: Annotated[str, OPEN, Option("such as debian/13/amd64", "TEMPLATE")]
    bridge: Annotated[str | None, OPEN, Option("bridge to connect to", "BRIDGE")] = DEFAULT_BRIDGE
    memory: Annotated[str, OPEN, _MEMORY] = "512M"
    swap: Annotated[str, OPEN, _SWAP] = "0"
    cores: Annotated[str, OPEN, _CORES] = "1"
    disk: Annotated[str, OPEN, Option("size of the root disk", "SIZE")] = "4G"
    storage: Annotated[
        str | None, OPEN, Option("storage for the root disk; default: the node's own", "STORAGE")
    ] = None
    start_at_boot: Annotated[bool, OPEN, Option("start it when its node boots")] = False
    nics: Annotated[tuple[NewNic, ...], Field(max_length=MAX_NICS), OPEN] = ()
    no_default_nic: Annotated[bool, OPEN, Option("add only the NICs of --nic")] = False
    network_files: NetworkFiles = None
    volumes: Annotated[tuple[VolumeSettings, ...], Field(max_length=MAX_VOLUMES), OPEN] = ()
    password: Annotated[
        Secret,
        OPEN,
        Option(
            "file with root's password; - is standard input",
            "FILE",
            name="password-file",
            read="password",
        ),
    ] = SecretStr("")
    ssh_keys: Annotated[
        SshKeys,
        OPEN,
        Option("root's SSH public key, or a file of keys", "KEY", name="ssh-key", read="ssh-keys"),
    ] = ()
    start: Annotated[bool, OPEN, Option("start it now")] = False
    any_node: Annotated[
        bool, OPEN, Option("choose the member with the lowest load, even for a local storage")
    ] = False
    number: Annotated[GuestNumber | None, OPEN, NEW_NUMBER] = None
    pool: Annotated[PoolName | None, OPEN, NEW_POOL] = None


class CloneRequest(ChangeRequest, NicSettings):
    """Names a container and its clone. Bridge, VLAN, rate and storage default to the source's."""

    name: Open[GuestName]
    new: Open[str]
    linked: Annotated[bool, OPEN, Option("share unchanged data instead of copying it")] = False
    description: Annotated[
        Description | None, OPEN, Option("default: that of the source", "TEXT")
    ] = None
    storage: Annotated[
        str | None, OPEN, Option("storage for its disks; default: those of the source", "STORAGE")
    ] = None
    number: Annotated[GuestNumber | None, OPEN, NEW_NUMBER] = None
    pool: Annotated[PoolName | None, OPEN, NEW_POOL] = None


class SetRequest(
    ContainerRequest, MetadataRequest, DnsRequest, WeightRequest, NestingRequest, GrantsRequest
):
    """New settings. None leaves a setting unchanged.

    With `revision`, from ContainerDetails, the change is refused if another has been made since.
    """

    revision: Open[str] = ""
    network_files: NetworkFiles = None
    memory: Annotated[str | None, OPEN, _MEMORY] = None
    swap: Annotated[str | None, OPEN, _SWAP] = None
    cores: Annotated[str | None, OPEN, _CORES] = None
    start_at_boot: Annotated[bool | None, OPEN, Option("start it when its node boots")] = None


class RenameRequest(ContainerRequest):
    """Names a container and its new name."""

    new: Open[str]


class TemplateRequest(ContainerRequest):
    """Names a container that becomes a template, or with `undo` an ordinary container again."""

    undo: Annotated[bool, OPEN, Option("make it an ordinary container again")] = False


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
    trunks: str = ""
    guard: Guard = "on"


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
    nesting: bool = True
    nics: tuple[NicDetails, ...]
    binds: tuple[str, ...] = ()
    devices: tuple[str, ...] = ()


class ContainerDetails(RunningSettings):
    """A container's stored settings.

    Attributes:
        revision: Changes with the container's configuration.
        filtered: The guest firewall is in force for its NICs, except for `unfiltered_nics`.
        pending: The names of the settings that wait for a restart.
        changes: Those settings with both values, except for disks.
        current: The settings that are in effect.
        interfaces: The network interfaces inside it, while it runs.
    """

    name: str
    node: str
    state: str
    ha: bool
    revision: str = ""
    filtered: bool = False
    unfiltered_nics: tuple[str, ...] = ()
    start_at_boot: bool
    template: str
    metadata: GuestMetadata
    disks: tuple[DiskDetails, ...]
    spellings: dict[str, str]
    dns: DnsSettings
    network_files: bool = True
    snapshots: tuple[str, ...]
    pending: tuple[str, ...]
    changes: tuple[PendingChange, ...] = ()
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
