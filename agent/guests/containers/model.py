"""A container's name, limits, network and disk, and the parsers for them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from ipaddress import IPv4Interface, IPv6Interface, ip_address, ip_interface
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import NODE_NAME
from agent.core.model import Model
from agent.node.storage import GuestStorage

LXC_DIR = Path("/var/lib/lxc")
CONFIG_FILE = "config"
SNAPSHOT_NAME_PATTERN = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,62}")
SIZE_PATTERN = re.compile(r"(\d+(?:\.\d+)?)\s*([KMGT])i?B?", re.IGNORECASE)
SIZE_UNITS = {"K": 1 << 10, "M": 1 << 20, "G": 1 << 30, "T": 1 << 40}
MIN_MEMORY_BYTES = 16 << 20
MIN_DISK_BYTES = 64 << 20
# The prefix of the snapshots that Slipway takes for clones.
CLONE_SNAPSHOT_PREFIX = "slipway-clone-"
# The prefix of replication snapshots.
SYNC_SNAPSHOT_PREFIX = "syncoid_"


class ContainerError(SlipwayError):
    """A container operation is invalid or impossible."""

    code = ErrorCode.INVALID


@dataclass(frozen=True)
class ContainerNetwork:
    """A container's only NIC. Without `addresses`, it uses DHCP."""

    bridge: str
    mac: str
    addresses: tuple[IPv4Interface | IPv6Interface, ...] = ()
    gateways: tuple[str, ...] = ()
    name_servers: tuple[str, ...] = ()


@dataclass(frozen=True)
class ContainerSpec:
    """The settings of a new container. `cores` is a CPU time quota, such as 1.5."""

    name: str
    network: ContainerNetwork
    memory_bytes: int
    cores: float
    start_at_boot: bool = False


class ContainerMetadata(Model):
    """What LXC's configuration does not hold. It is stored beside it, in slipway.json."""

    storage: GuestStorage
    disk_bytes: int
    template: str


def container_dir(name: str) -> Path:
    """Return the container's LXC directory."""
    return LXC_DIR / name


def rootfs_dir(name: str) -> Path:
    """Return where the container's disk is mounted: while it is filled, or always on ZFS."""
    return LXC_DIR / name / "rootfs"


def temporary_snapshot_name(source: str, name: str) -> str:
    """Return the name of the temporary snapshot that a full clone is copied from.

    No container's disk has such a name, nor one that a rollback has renamed (+old). An existing one
    is therefore a leftover of a power cut.
    """
    return f"{source}+for-{name}"


def check_name(name: str) -> str:
    """Return the name. Raises ContainerError unless it is a valid host name."""
    if not re.fullmatch(NODE_NAME, name):
        raise ContainerError(
            f"invalid container name: {name!r}",
            hint="it is also the host name: use up to 63 of a-z, 0-9 and -, with no - at the ends",
        )
    return name


def check_snapshot_name(label: str) -> str:
    """Return the name for a new snapshot. Raises ContainerError if it is invalid or reserved."""
    if not SNAPSHOT_NAME_PATTERN.fullmatch(label) or label.startswith(CLONE_SNAPSHOT_PREFIX):
        raise ContainerError(
            f"invalid snapshot name: {label!r}", hint="use up to 63 letters, digits, - and _"
        )
    if label.startswith(SYNC_SNAPSHOT_PREFIX):
        raise ContainerError(
            f"snapshot names that begin with {SYNC_SNAPSHOT_PREFIX} are reserved for replication",
            hint="choose another name",
        )
    return label


def parse_size(text: str, smallest: int) -> int:
    """Parse a size such as 512M or 1.5G (powers of 1024) into bytes. Raises ContainerError."""
    match = SIZE_PATTERN.fullmatch(text.strip())
    if not match:
        raise ContainerError(f"invalid size: {text!r}", hint="write it like 512M or 1.5G")
    size = int(float(match[1]) * SIZE_UNITS[match[2].upper()])
    if not smallest <= size < 1 << 60:
        raise ContainerError(f"{text} is too {'small' if size < smallest else 'large'}")
    # LVM counts in sectors.
    return size // 512 * 512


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
            interface = ip_interface(text)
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
    """Return the gateways. Raises ContainerError unless each is on-link for an address."""
    for text in texts:
        try:
            gateway = ip_address(text)
        except ValueError as error:
            raise ContainerError(f"invalid IP address: {error}") from error
        near = any(
            gateway.version == own.version and gateway in own.network and gateway != own.ip
            for own in addresses
        )
        if not near and not gateway.is_link_local:
            raise ContainerError(f"the gateway {text} is not in the container's subnet")
    return tuple(texts)
