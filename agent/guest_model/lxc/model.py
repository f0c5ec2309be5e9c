"""A container's name, limits, network and disk, and the parsers for them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from ipaddress import IPv4Interface, IPv6Interface, ip_address, ip_interface
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import (
    AfterValidator,
    Field,
    SerializerFunctionWrapHandler,
    model_serializer,
    model_validator,
)

from agent.core.errors import ContainerError
from agent.core.field_types import NODE_NAME
from agent.core.gateways import can_reach_gateway, is_on_subnet
from agent.core.model import Model
from agent.guest_model.port_policy import PortPolicy
from agent.node.storage import Directory, LvmThin, Zfs
from agent.storage.volumes.file_systems import CLONE_SNAPSHOT_PREFIX

# The id range of all containers, starting with their root. It is above the node's accounts, and
# /etc/subuid lists it.
FIRST_ID = 1_000_000_000
ID_COUNT = 65536

METADATA_FILE = "slipway.json"

LXC_DIR = Path("/var/lib/lxc")
CONFIG_FILE = "config"
# What is known about running containers.
RUNTIME_DIR = Path("/run/slipway/containers")
ROOT_PATH = "/"
MAX_VOLUMES = MAX_NICS = 16
DISK_ID = r"disk[1-9][0-9]{0,3}"
SNAPSHOT_NAME_PATTERN = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,62}")
MIN_MEMORY_BYTES = 16 << 20
MIN_DISK_BYTES = 64 << 20
# The prefix of replication snapshots.
SYNC_SNAPSHOT_PREFIX = "syncoid_"


@dataclass(frozen=True)
class ContainerNetwork:
    """A container's NIC. Without `addresses`, it uses DHCP.

    Attributes:
        index: The N of lxc.net.N. Users call the NIC netN.
        name: Its name inside the container.
        vlan, rate: The VLAN tag, and the limit in Mbit/s for each direction. 0 means none.
        mtu: 0 means that of the bridge.
        policy: Its exceptions from the baseline. LXC does not read them, so they are not compared.
    """

    bridge: str
    mac: str
    addresses: tuple[IPv4Interface | IPv6Interface, ...] = ()
    gateways: tuple[str, ...] = ()
    name_servers: tuple[str, ...] = ()
    index: int = 0
    name: str = "eth0"
    vlan: int = 0
    rate: int = 0
    mtu: int = 0
    search_domains: tuple[str, ...] = ()
    policy: PortPolicy = field(default_factory=PortPolicy, compare=False)

    @property
    def distant_gateways(self) -> tuple[str, ...]:
        """The gateways outside its subnets."""
        return tuple(x for x in self.gateways if not is_on_subnet(ip_address(x), self.addresses))


# Takes the place of net0 in a new container that has none.
NO_NIC = ContainerNetwork("", "")


@dataclass(frozen=True)
class ContainerSpec:
    """The settings of a new container. `cores` is a CPU time quota, such as 1.5; 0 means all."""

    name: str
    network: ContainerNetwork
    memory_bytes: int
    cores: float
    start_at_boot: bool = False
    more_networks: tuple[ContainerNetwork, ...] = ()
    swap_bytes: int = 0

    @property
    def networks(self) -> tuple[ContainerNetwork, ...]:
        """All NICs."""
        return tuple(nic for nic in (self.network, *self.more_networks) if nic != NO_NIC)


class ImageStorage(Model):
    """A configured storage of files, on which each disk is a raw image with ext4."""

    kind: Literal["image"] = "image"
    name: str
    path: Path
    shared: bool

    def __str__(self) -> str:
        return self.name


class RbdStorage(Model):
    """A configured Ceph pool, on which each disk is an RBD image with ext4."""

    kind: Literal["rbd"] = "rbd"
    name: str
    pool: str

    def __str__(self) -> str:
        return self.name


class MirrorStorage(Model):
    """A configured mirror, on which each disk is a logical volume with ext4."""

    kind: Literal["drbd"] = "drbd"
    name: str
    volume_group: str

    def __str__(self) -> str:
        return self.name


# Disks know these storages by name, and the node mounts them only while they are in use.
NamedStorage = ImageStorage | RbdStorage | MirrorStorage
ContainerStorage = Annotated[LvmThin | Zfs | Directory | NamedStorage, Field(discriminator="kind")]


def check_mount_path(path: str) -> str:
    """Return the path at which a container can have a volume. Raises ValueError."""
    path = path.rstrip("/")
    names = path.split("/")[1:]
    if not re.fullmatch(r"(/[A-Za-z0-9_.+@-]+)+", path) or {".", ".."} & {*names}:
        raise ValueError("a volume needs an absolute path of letters, digits and _ . + @ -")
    if len(path) > 255 or names[0] in ("dev", "proc", "sys", "run") or path == "/etc":
        raise ValueError(f"a volume cannot be mounted at {path[:255]}")
    return path


MountPath = Annotated[str, AfterValidator(check_mount_path)]


class ContainerDisk(Model):
    """One of a container's disks.

    Attributes:
        id: Distinguishes it from the container's other disks. Empty for the first root disk.
        path: Where the container mounts it; empty if it is detached.
        backup: Whether backups contain it.
    """

    id: Annotated[str, Field(pattern=f"^({DISK_ID})?$")]
    path: Literal["", "/"] | MountPath
    storage: ContainerStorage
    size_bytes: int
    backup: bool = True

    @model_serializer(mode="wrap")
    def _omit_default(self, serialize: SerializerFunctionWrapHandler) -> dict[str, Any]:
        return {key: x for key, x in serialize(self).items() if (key, x) != ("backup", True)}

    def __str__(self) -> str:
        return "rootfs" if self.path == ROOT_PATH else self.path or self.id or "disk0"

    @property
    def is_shared(self) -> bool:
        """Whether every node reaches the disk."""
        storage = self.storage
        return (
            storage.shared
            if isinstance(storage, ImageStorage)
            else isinstance(storage, NamedStorage)
        )

    @property
    def is_mounted_by_hook(self) -> bool:
        """Whether the node mounts the disk while the container runs. LXC mounts a root LV."""
        if isinstance(self.storage, LvmThin):
            return self.path not in ("", ROOT_PATH)
        return bool(self.path) and isinstance(self.storage, NamedStorage)

    def name_for(self, container: str) -> str:
        """Return the name by which a backend knows this disk of the container."""
        return f"{container}_{self.id}" if self.id else container


class ContainerMetadata(Model):
    """A container's disks and origin, which LXC's settings do not hold.

    It is stored in slipway.json beside the configuration; see also agent.guest_model.lxc.record.
    `storage`, `disk_bytes` and `root_id` describe the root disk, and `volumes` all others.
    """

    storage: ContainerStorage
    disk_bytes: int
    template: str
    root_id: Annotated[str, Field(pattern=f"^({DISK_ID})?$")] = ""
    volumes: tuple[ContainerDisk, ...] = ()

    @model_validator(mode="after")
    def _check_disks(self) -> ContainerMetadata:
        ids, paths = [x.id for x in self.disks], [x.path for x in self.disks if x.path]
        if len({*ids}) < len(ids) or len({*paths}) < len(paths):
            raise ValueError("two disks have the same id or path")
        return self

    @model_serializer(mode="wrap")
    def _omit_unused(self, serialize: SerializerFunctionWrapHandler) -> dict[str, Any]:
        unused = {key for key in ("root_id", "volumes") if not getattr(self, key)}
        return {key: value for key, value in serialize(self).items() if key not in unused}

    @property
    def root(self) -> ContainerDisk:
        """The root disk."""
        size = self.disk_bytes
        return ContainerDisk(id=self.root_id, path=ROOT_PATH, storage=self.storage, size_bytes=size)

    @property
    def disks(self) -> tuple[ContainerDisk, ...]:
        """All disks, beginning with the root disk."""
        return self.root, *self.volumes

    @property
    def attached(self) -> tuple[ContainerDisk, ...]:
        """The disks that the container mounts, in that order."""
        return tuple(sorted((x for x in self.disks if x.path), key=lambda disk: disk.path))

    @property
    def is_shared(self) -> bool:
        """Whether every node reaches all disks."""
        return all(disk.is_shared for disk in self.disks)

    def with_disks(self, disks: Sequence[ContainerDisk]) -> ContainerMetadata:
        """Replace all disks. One of them is the root disk."""
        root = next(disk for disk in disks if disk.path == ROOT_PATH)
        return ContainerMetadata(
            storage=root.storage,
            disk_bytes=root.size_bytes,
            template=self.template,
            root_id=root.id,
            volumes=tuple(disk for disk in disks if disk is not root),
        )

    def make_disk_id(self) -> str:
        """Return the lowest id that no disk has."""
        used = {disk.id for disk in self.disks}
        return next(x for n in range(1, len(used) + 2) if (x := f"disk{n}") not in used)


def container_dir(name: str) -> Path:
    """Return the container's LXC directory."""
    return LXC_DIR / name


def rootfs_dir(name: str) -> Path:
    """Return where the disk of this name is mounted: while it is open, or always on ZFS."""
    match = re.fullmatch(f"(.+)_({DISK_ID})", name)
    return LXC_DIR / match[1] / match[2] if match else LXC_DIR / name / "rootfs"


def mount_lock_path(name: str) -> Path:
    """Return the file that is locked while the container's disks are mounted or released."""
    return RUNTIME_DIR / f"{name}.lock"


def check_name(name: str) -> str:
    """Return the name. Raises ContainerError unless it is a valid host name."""
    if not re.fullmatch(NODE_NAME, name):
        raise ContainerError(
            f"invalid container name: {name!r}",
            hint="it is also the host name: use up to 63 of a-z, 0-9 and -, with no - at the ends",
            field="name",
        )
    return name


def check_snapshot_name(label: str) -> str:
    """Return the name for a new snapshot. Raises ContainerError if it is invalid or reserved."""
    if not SNAPSHOT_NAME_PATTERN.fullmatch(label) or label.startswith(CLONE_SNAPSHOT_PREFIX):
        raise ContainerError(
            f"invalid snapshot name: {label!r}",
            hint="use up to 63 letters, digits, - and _",
            field="snapshot",
        )
    if label.startswith(SYNC_SNAPSHOT_PREFIX):
        raise ContainerError(
            f"snapshot names that begin with {SYNC_SNAPSHOT_PREFIX} are reserved for replication",
            hint="choose another name",
            field="snapshot",
        )
    return label


def parse_cores(text: str) -> float:
    """Parse a CPU time quota. Raises ContainerError."""
    try:
        cores = float(text)
    except ValueError:
        cores = 0
    if not 0.01 <= cores <= 4096:
        raise ContainerError(
            f"invalid number of cores: {text!r}", hint="use a number such as 2 or 0.5"
        )
    return cores


def parse_addresses(texts: Sequence[str]) -> tuple[IPv4Interface | IPv6Interface, ...]:
    """Parse IP addresses with prefix lengths; "dhcp" gives none. Raises ContainerError."""
    found = []
    for text in (text for text in texts if text != "dhcp"):
        try:
            interface = ip_interface(_check_no_zone(text))
        except ValueError as error:
            raise ContainerError(f"invalid IP address: {error}") from error
        if "/" not in text or interface.is_multicast or interface.is_unspecified:
            raise ContainerError(
                f"invalid IP address for a container: {text}",
                hint="give the address with its prefix length, such as 192.0.2.10/24",
            )
        found.append(interface)
    if found and "dhcp" in texts:
        raise ContainerError("dhcp cannot be combined with static IP addresses")
    if len({interface.version for interface in found}) != len(found):
        raise ContainerError("give one IPv4 and one IPv6 address at most")
    return tuple(found)


def parse_gateways(
    texts: Sequence[str], addresses: Sequence[IPv4Interface | IPv6Interface]
) -> tuple[str, ...]:
    """Return the gateways. Raises ContainerError unless the addresses can reach each."""
    for text in texts:
        try:
            gateway = ip_address(_check_no_zone(text))
        except ValueError as error:
            raise ContainerError(f"invalid IP address: {error}") from error
        if not can_reach_gateway(gateway, addresses) and not gateway.is_link_local:
            reason = f"the gateway {text} needs another static IPv{gateway.version} address"
            raise ContainerError(reason, field="gateways")
    return tuple(texts)


def _check_no_zone(address: str) -> str:
    """Python accepts any text as an IPv6 zone, even further lines for LXC's configuration."""
    if "%" in address:
        raise ValueError(f"{address!r} has a zone; omit the part that begins with %")
    return address
