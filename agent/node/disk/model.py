"""The data model of disks, arrays and the actions of a disk replacement.

str() of an action describes it to the user.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal

ArrayKind = Literal["zfs", "md", "btrfs"]
# The roles of ZFS disks on which no data depends, with their names in `zpool add`.
EXPENDABLE_ROLES = {"l2cache": "cache", "spares": "spare"}


@dataclass(frozen=True)
class ArrayMember:
    """One member of a pool or array.

    Attributes:
        key: Its identifier: the GUID for ZFS, the device ID for btrfs, or the device for md.
        path: Its partition, or its last known path.
        disk: Its whole disk; empty if the disk is missing.
        good: Whether it is online and in sync.
        role: Empty for a data disk. Otherwise it is the ZFS class ("logs", "special", "dedup",
            "l2cache", "spares") or md's "journal".
        vdev: Its top-level vdev in a ZFS pool. A hot spare has its own, also while it is in use.
    """

    key: str
    path: str
    disk: str
    good: bool
    role: str = ""
    vdev: str = field(default="", compare=False)


@dataclass(frozen=True)
class DiskArray:
    """A ZFS pool, an md array, or a btrfs file system on several disks.

    Attributes:
        name: The pool's name, the array's device, or the mount point.
        profile: The btrfs RAID profile.
    """

    kind: ArrayKind
    name: str
    members: tuple[ArrayMember, ...]
    profile: str = ""

    @property
    def lost(self) -> int:
        """The number of failed or missing members. The array is degraded if there are any."""
        return sum(not member.good for member in self.members)


@dataclass(frozen=True)
class PartitionEntry:
    """One entry of a partition table. `start` and `size` are in sectors."""

    number: int
    start: int
    size: int
    type: str
    name: str


@dataclass(frozen=True)
class Disk:
    """A whole disk.

    Attributes:
        contents: Descriptions of the signatures on it.
        used_by: The mount points and devices that use it.
        esp: The UUID of its EFI system partition; empty if it has none.
    """

    path: str
    sectors: int
    sector_bytes: int
    partitions: tuple[str, ...] = ()
    contents: tuple[str, ...] = ()
    used_by: tuple[str, ...] = ()
    esp: str = ""


@dataclass(frozen=True)
class WriteTable:
    """An action that wipes a disk and its `old` partitions, and writes a new GPT."""

    disk: str
    slots: tuple[PartitionEntry, ...]
    old: tuple[str, ...]
    sector_bytes: int

    def __str__(self) -> str:
        return f"partition {self.disk}, {len(self.slots)} partitions"


@dataclass(frozen=True)
class MakeEsp:
    """An action that formats a partition as an empty ESP, with a UUID such as "1A2B-3C4D"."""

    partition: str
    uuid: str
    sector_bytes: int

    def __str__(self) -> str:
        return f"make {self.partition} an EFI system partition, {self.uuid}"


@dataclass(frozen=True)
class SaveEspUuids:
    """An action that stores the node's new list of ESPs."""

    uuids: tuple[str, ...]

    def __str__(self) -> str:
        return f"record the EFI system partitions: {', '.join(self.uuids)}"


@dataclass(frozen=True)
class MakeBootable:
    """An action that installs the kernels and the boot loader on the new ESP."""

    uuid: str

    def __str__(self) -> str:
        return f"put kernel and boot loader on {self.uuid}"


@dataclass(frozen=True)
class ReplaceMember:
    """An action that replaces a member with the partition, and rebuilds the data on it."""

    set: DiskArray
    member: ArrayMember
    partition: str

    def __str__(self) -> str:
        return f"{self.partition} takes its place in {self.set.name}"


@dataclass(frozen=True)
class EncryptPartition:
    """An action that creates a container with the node's keys on a partition, and opens it."""

    partition: str
    uuid: str
    label: str
    sector_bytes: int

    def __str__(self) -> str:
        return f"encrypt {self.partition}"


@dataclass(frozen=True)
class EraseContainer:
    """An action that closes a replaced member's container, and erases its header and keys."""

    partition: str
    uuid: str

    def __str__(self) -> str:
        return f"erase the encryption keys on {self.partition}"


Action = (
    WriteTable
    | MakeEsp
    | SaveEspUuids
    | MakeBootable
    | EncryptPartition
    | ReplaceMember
    | EraseContainer
)
