"""The [disk-setup] table: which disks the node is installed on, and their layout.

`disk-list`, `filter`, `filter-match` and the option tables come from the Proxmox format. `select`,
`data`, `encryption` and `lvm.raid` are extensions.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, BeforeValidator, Field, model_validator

from agent.core.field_types import Name, invalid_value_error
from agent.core.merge_rules import accompanies, alternative_for, applies_if
from agent.core.table import OneOrMany, SingleLine, conflict_error, omission_error
from agent.network.node.tables.addresses import HostAddress, RouteDestination
from agent.node.ceph import STORAGE as CEPH_STORAGE
from installer.answers.encryption import Encryption
from installer.answers.table import AnswerTable, Gibibytes, GibibytesOrZero, SingleLines

ZfsRaid = Literal["raid0", "raid1", "raid10", "raidz-1", "raidz-2", "raidz-3"]
BtrfsRaid = Literal["raid0", "raid1", "raid10"]
OptionTable = Literal["lvm", "zfs", "btrfs"]
# The smallest number of disks for each level, the same for ZFS, btrfs and md.
MINIMUM_DISKS = {"raid0": 1, "raid1": 2, "raid10": 4, "raidz-1": 3, "raidz-2": 4, "raidz-3": 5}

SIZE_UNITS = {unit: 1000**power for power, unit in enumerate("KMGTP", start=1)}
SIZE_UNITS |= {f"{unit}i": 1024**power for power, unit in enumerate("KMGTP", start=1)}
SIZE_CONDITION_PATTERN = re.compile(r"(>=|<=|>|<|=)\s*(\d{1,6}(?:\.\d{1,6})?)\s*([KMGTP]i?)B?")


@dataclass(frozen=True)
class SizeCondition:
    """A comparison with a disk's size. The operator is one of >= <= > < =."""

    operator: str
    size_bytes: int


def parse_size_condition(text: str) -> SizeCondition:
    """Parse ">= 400G" (powers of 1000, as on a disk's label) or ">= 400GiB" (of 1024).

    Raises PydanticCustomError.
    """
    found = SIZE_CONDITION_PATTERN.fullmatch(text.strip())
    if not found:
        raise invalid_value_error('a comparison with a size, like ">= 400G" or "< 2TiB"')
    operator, number, unit = found.groups()
    return SizeCondition(operator, round(float(number) * SIZE_UNITS[unit]))


def _check_size(text: str) -> str:
    parse_size_condition(text)
    return text


def _lower(value: Any) -> Any:
    return value.lower() if isinstance(value, str) and value.isupper() else value


SizeConditions = Annotated[
    tuple[Annotated[str, AfterValidator(_check_size)], ...],
    Field(min_length=1),
    OneOrMany(),
]


class DiskMatch(AnswerTable):
    """Conditions that a disk must all meet. A list of globs matches if any glob matches."""

    name: SingleLines | None = Field(
        None, description="Globs for the kernel name or a path in /dev"
    )
    serial: SingleLines | None = Field(None, description="Globs for the serial number")
    wwn: SingleLines | None = Field(None, description="Globs for the World Wide Name (WWN)")
    model: SingleLines | None = Field(None, description="Globs for the model")
    bus: SingleLines | None = Field(
        None,
        description="Globs for the bus: ata, scsi, nvme, virtio or mmc for local disks; usb; card "
        "for an SD card in a built-in reader; and fc, iscsi, srp or nvme-of for SAN disks",
    )
    size: SizeConditions | None = Field(
        None,
        description='Size comparisons, which must all be true: ">= 400G" (powers of 1000) or ">= '
        '400GiB" (powers of 1024)',
    )
    rotational: bool | None = Field(None, description="`true` matches HDDs, `false` matches SSDs")
    udev: dict[SingleLine, SingleLine] | None = Field(
        None, min_length=1, description="udev properties and globs, which must all match"
    )
    any: tuple[DiskMatch, ...] | None = Field(
        None, min_length=1, description="Nested conditions, of which at least one must match"
    )
    all: tuple[DiskMatch, ...] | None = Field(
        None, min_length=1, description="Nested conditions, which must all match"
    )
    not_: DiskMatch | None = Field(None, description="Nested condition that must not match")

    @property
    def size_conditions(self) -> tuple[SizeCondition, ...]:
        """The comparisons of `size`, parsed."""
        return tuple(parse_size_condition(text) for text in self.size or ())

    @model_validator(mode="after")
    def _check_not_empty(self) -> DiskMatch:
        if all(getattr(self, name) is None for name in DiskMatch.model_fields):
            raise conflict_error("at least one condition is needed")
        return self


class DiskSelect(DiskMatch):
    """Conditions that select disks, with an optional count and sort order."""

    count: int | None = Field(
        None,
        ge=1,
        le=1024,
        description="Number of disks to select; default: all matching disks, or one for a layout "
        "without RAID other than `ceph`. If more disks match, `sort` is required",
    )
    sort: Literal["name", "smallest", "largest"] | None = Field(
        None, description="Order of the matching disks; the first `count` are selected"
    )

    @model_validator(mode="after")
    def _check_not_empty(self) -> DiskSelect:
        if all(getattr(self, name) is None for name in DiskSelect.model_fields):
            raise conflict_error("a condition, count or sort is needed")
        return self


class ZfsOptions(AnswerTable):
    """The [disk-setup.zfs] table."""

    raid: Annotated[ZfsRaid, BeforeValidator(_lower)] = Field(description="RAID level")
    vdev_width: int | None = Field(
        None,
        ge=2,
        le=255,
        description="Number of disks in each raidz vdev, or in each mirror of a `raid10`. Disks "
        "are grouped in the order of selection; default: one raidz of all disks, or "
        "two-way mirrors",
        json_schema_extra=applies_if("raid", "raid10", "raidz-1", "raidz-2", "raidz-3"),
    )
    ashift: int = Field(12, ge=9, le=16, description="Sector size of the pool as a power of two")
    arc_max: int | None = Field(
        None,
        ge=0,
        le=2**40,
        description="Maximum ARC size in MiB; 0 uses the ZFS default. Default: 10 % of RAM, "
        "between 64 MiB and 16 GiB",
    )
    checksum: Literal["on", "fletcher4", "sha256"] = Field("on", description="Checksum algorithm")
    compress: Literal["on", "off", "lzjb", "lz4", "zle", "gzip", "zstd"] = Field(
        "on", description="Compression algorithm"
    )
    copies: int = Field(1, ge=1, le=3, description="Number of copies of each block")
    hdsize: Gibibytes | None = Field(
        None, description="Space to use on each disk, in GiB; default: the size of the first disk"
    )

    @model_validator(mode="after")
    def _check_width(self) -> ZfsOptions:
        if self.vdev_width is None or self.raid == "raid10":
            return self
        if not self.raid.startswith("raidz"):
            raise conflict_error(
                f"vdev-width has no meaning for {self.raid}; use raid10 or a raidz level"
            )
        if self.vdev_width < MINIMUM_DISKS[self.raid]:
            raise conflict_error(
                f"{self.raid} needs a vdev-width of at least {MINIMUM_DISKS[self.raid]}"
            )
        return self


class LvmOptions(AnswerTable):
    """The [disk-setup.lvm] table, for ext4 and xfs. Sizes in GiB."""

    hdsize: Gibibytes | None = Field(
        None, description="Space to use on each disk, in GiB; default: the size of the first disk"
    )
    swapsize: GibibytesOrZero | None = Field(None, description="Swap size in GiB; 0 disables swap")
    maxroot: GibibytesOrZero | None = Field(
        None, description="Maximum size of the root file system in GiB; 0 means 96"
    )
    minfree: GibibytesOrZero | None = Field(
        None, description="Space to leave unallocated in the volume group, in GiB"
    )
    maxvz: GibibytesOrZero | None = Field(
        None, description="Maximum size of the thin pool for guests in GiB; 0 creates no pool"
    )
    raid: Literal["raid1"] | None = Field(
        None, description="Create the volume group on an md RAID 1 of two or more disks"
    )

    @model_validator(mode="after")
    def _check_swap(self) -> LvmOptions:
        if self.hdsize and self.swapsize and self.swapsize > self.hdsize / 2:
            raise conflict_error("swapsize must not be more than half of hdsize")
        return self


class BtrfsOptions(AnswerTable):
    """The [disk-setup.btrfs] table."""

    raid: Annotated[BtrfsRaid, BeforeValidator(_lower)] = Field(description="RAID level")
    compress: Literal["on", "off", "zlib", "lzo", "zstd"] = Field(
        "off", description="Compression algorithm"
    )
    hdsize: Gibibytes | None = Field(
        None, description="Space to use on each disk, in GiB; default: the size of the first disk"
    )


class DiskLayout(AnswerTable):
    """A selection of disks and the options for the storage that is created on them."""

    disk_list: tuple[SingleLine, ...] | None = Field(
        None,
        min_length=1,
        description='Disks by kernel name ("sda"), path, symlink ("/dev/disk/by-id/…"), serial '
        "number or WWN. Each must exist. Set exactly one of `disk-list`, `filter` and "
        "`select`",
        json_schema_extra=alternative_for("disks"),
    )
    filter: dict[SingleLine, SingleLine] | None = Field(
        None,
        min_length=1,
        description="Select disks by udev properties and globs",
        json_schema_extra=alternative_for("disks"),
    )
    filter_match: Literal["any", "all"] = Field(
        "any",
        description="Whether any or all entries of `filter` must match a disk",
        json_schema_extra=accompanies("filter"),
    )
    select: DiskSelect | None = Field(
        None,
        description="Select disks by attributes such as size, model or bus",
        json_schema_extra=alternative_for("disks"),
    )
    zfs: ZfsOptions | None = Field(
        None, description="Options for ZFS", json_schema_extra=applies_if("filesystem", "zfs")
    )
    lvm: LvmOptions | None = Field(
        None,
        description="Options for LVM",
        json_schema_extra=applies_if("filesystem", "ext4", "xfs"),
    )
    btrfs: BtrfsOptions | None = Field(
        None, description="Options for btrfs", json_schema_extra=applies_if("filesystem", "btrfs")
    )

    @property
    def option_table(self) -> OptionTable | None:
        """The name of the option table that applies to this layout. Ceph and DRBD have none."""
        raise NotImplementedError

    @property
    def raid(self) -> ZfsRaid | BtrfsRaid | None:
        """The RAID level, or None for a single disk."""
        options = self.zfs or self.btrfs or self.lvm
        return options.raid if options else None

    @property
    def has_one_disk(self) -> bool:
        """Whether the layout takes exactly one disk."""
        return self.option_table == "lvm" and self.raid is None

    @model_validator(mode="after")
    def _check_layout(self) -> DiskLayout:
        given = [name for name in ("disk_list", "filter", "select") if getattr(self, name)]
        if len(given) != 1:
            error = conflict_error if given else omission_error
            raise error("exactly one of disk-list, filter and select is needed")
        for name in ("zfs", "lvm", "btrfs"):
            if name == self.option_table or getattr(self, name) is None:
                continue
            if self.option_table is None:
                raise conflict_error(f"[{name}] options have no meaning for Ceph or DRBD")
            raise conflict_error(f"only [{self.option_table}] options apply here, not [{name}]")
        if self.option_table in ("zfs", "btrfs") and self.raid is None:
            raise omission_error(f"{self.option_table}.raid is needed")
        if self.disk_list is not None:
            _check_disk_list(self.disk_list, self.raid, one=self.has_one_disk)
        count = self.select.count if self.select else len(self.disk_list or ())
        width = self.zfs.vdev_width if self.zfs else None
        if count and width and count % width:
            raise conflict_error(f"{count} disks do not divide into vdevs of {width}")
        return self


def _check_disk_list(names: tuple[str, ...], raid: str | None, *, one: bool) -> None:
    if len(set(names)) != len(names):
        raise conflict_error("disk-list names a disk twice")
    if one and len(names) != 1:
        raise conflict_error(
            f"disk-list must name exactly one disk for this layout, not {len(names)}"
        )
    if raid is not None and len(names) < MINIMUM_DISKS[raid]:
        raise conflict_error(f"{raid} needs at least {MINIMUM_DISKS[raid]} disks, not {len(names)}")


class DataPool(DiskLayout):
    """A `[[disk-setup.data]]` table: additional disks for a storage pool, or for Ceph."""

    name: Name | None = Field(
        None,
        description="Name of the storage pool, and of its volume group or ZFS pool; required "
        f"except with `ceph`, whose storage is named `{CEPH_STORAGE}`",
    )
    layout: Literal["lvm-thin", "zfs", "btrfs", "ceph", "drbd"] = Field(
        description="Storage type of the pool. `ceph` gives the disks to the cluster's "
        "[replicated storage](ceph.md), and `drbd` one disk to a [mirror](two-nodes.md)"
    )
    network: RouteDestination | None = Field(
        None,
        description="Network for the replication, in CIDR notation; only with `ceph` or `drbd`. "
        "Default: that of the cluster's first link",
    )
    monitor: HostAddress | None = Field(
        None,
        description="IP address of the third monitor, on the quorum device's host; only with "
        "`ceph`, and required for a cluster of two nodes",
    )
    cephfs: bool | None = Field(
        None,
        description="Also create the shared storage `cephfs`, for ISO images, snippets and other "
        "files; only with `ceph`. Default: `false`",
    )

    @property
    def pool_name(self) -> str:
        """The name under which guests use the storage."""
        return self.name or CEPH_STORAGE

    @property
    def option_table(self) -> OptionTable | None:
        if self.layout == "ceph" or self.layout == "drbd":
            return None
        return "lvm" if self.layout == "lvm-thin" else self.layout

    @property
    def has_one_disk(self) -> bool:
        return self.layout == "drbd" or super().has_one_disk

    @model_validator(mode="after")
    def _check_keys(self) -> DataPool:
        if self.layout != "ceph":
            if self.name is None:
                raise conflict_error(f'layout "{self.layout}" needs name')
            for key in ("network", "monitor", "cephfs"):
                if getattr(self, key) is not None and (self.layout, key) != ("drbd", "network"):
                    raise conflict_error(f'{key} has no meaning with layout "{self.layout}"')
        elif self.pool_name != CEPH_STORAGE:
            raise conflict_error(f"Ceph's storage is always named {CEPH_STORAGE}; remove name")
        elif self.network and self.monitor and self.network.version != self.monitor.version:
            raise conflict_error("network and monitor must both be IPv4, or both IPv6")
        return self

    @model_validator(mode="after")
    def _check_sizes(self) -> DataPool:
        for name in ("swapsize", "maxroot", "minfree", "maxvz"):
            if self.lvm and getattr(self.lvm, name) is not None:
                raise conflict_error(f"lvm.{name} has no meaning for a data pool")
        return self


class DiskSetup(DiskLayout):
    """The [disk-setup] table."""

    filesystem: Literal["ext4", "xfs", "zfs", "btrfs"] = Field(
        description="Root file system; ext4 and xfs are created on LVM"
    )
    data: tuple[DataPool, ...] = Field((), description="Additional storage pools for guests")
    encryption: Encryption | None = Field(None, description="[Disk encryption](encryption.md)")
    multipath: bool = Field(
        False,
        description="The disk in `disk-list` is a [LUN with several paths]"
        "(storage.md#boot-from-a-multipath-lun)",
        json_schema_extra=accompanies("disk-list"),
    )

    @property
    def mirrors(self) -> tuple[DataPool, ...]:
        """The entries of `data` that give a disk to a mirror."""
        return tuple(pool for pool in self.data if pool.layout == "drbd")

    @property
    def ceph(self) -> DataPool | None:
        """The entry of `data` that gives disks to Ceph, if there is one."""
        return next((pool for pool in self.data if pool.layout == "ceph"), None)

    @property
    def option_table(self) -> OptionTable:
        if self.filesystem == "zfs" or self.filesystem == "btrfs":
            return self.filesystem
        return "lvm"

    @model_validator(mode="after")
    def _check_multipath(self) -> DiskSetup:
        if self.multipath and not (self.disk_list and self.has_one_disk and not self.encryption):
            raise conflict_error(
                "multipath needs one LUN in disk-list, ext4 or xfs, and no encryption"
            )
        return self

    @model_validator(mode="after")
    def _check_data(self) -> DiskSetup:
        names = [pool.pool_name for pool in self.data]
        if sum(pool.layout == "ceph" for pool in self.data) > 1:
            raise conflict_error('only one entry can have layout "ceph"; select all disks in it')
        if self.ceph and names.count(CEPH_STORAGE) > 1:
            raise conflict_error(
                f"Ceph provides the storage {CEPH_STORAGE}, so no other pool can have that name"
            )
        if len(set(names)) != len(names):
            raise conflict_error("two data pools have the same name")
        return self
