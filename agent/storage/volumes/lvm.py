"""Volumes as logical volumes. Snapshots and linked clones need a thin pool."""

from __future__ import annotations

import json
import re
import struct
from collections.abc import Set
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

from agent.core.command_plan import (
    THIS_RUN,
    Command,
    command,
    destructive_command,
    plan_create_with_undo,
)
from agent.core.errors import ContainerError
from agent.core.preconditions import Precondition, require_output
from agent.core.process import run
from agent.storage.sources import DeviceSource
from agent.storage.space import Space, measure_thin_pool
from agent.storage.thin import IGNORE_THRESHOLD
from agent.storage.volumes.file_systems import (
    FileSystemVolume,
    SiblingSnapshots,
    Snapshots,
    parse_snapshots,
    plan_delete_leftover,
    temporary_snapshot_name,
)
from agent.storage.volumes.meters import plan_metered_copy
from agent.storage.volumes.model import (
    COPY_ON_WRITE,
    MIB,
    Ability,
    Commands,
    Volume,
    VolumeInfo,
    query_if_exists,
)

# By default, LVM does not activate a thin snapshot automatically.
NO_ACTIVATION_SKIP = ("--setactivationskip", "n")
# LXC mounts a root volume itself, so the option is among the file system's own defaults.
ENABLE_DISCARD = ("tune2fs", "-o", "discard")
# The superblock's s_magic and s_default_mount_opts.
SUPERBLOCK, EXT4_MAGIC, DISCARD_BIT = struct.Struct("<1080xH198xI"), 0xEF53, 0x400
TRIM_SCRIPT = 'mount "$1" /mnt && mount -o remount,discard /mnt && sync -f /mnt && fstrim /mnt'
# LVM keeps these for its own volumes.
RESERVED_PREFIXES = ("snapshot", "pvmove")
RESERVED_PARTS = re.compile(
    "_(?=cdata|cmeta|corig|cpool|cvol|iorig|imeta|wcorig|mimage|mlog|pmspare|rimage|rmeta|tdata"
    "|tmeta|vdata|vorigin)"
)


@dataclass(frozen=True, kw_only=True)
class LvmVolume(Volume):
    """A thick logical volume. New extents are zeroed, because they may hold other guests' data."""

    # LVM's default extent.
    GRANULARITY = 4 * MIB

    group: str

    @property
    def source(self) -> DeviceSource:
        return DeviceSource(f"/dev/{self._full_name}", format=self.format)

    @property
    def description(self) -> str:
        return "a logical volume"

    @property
    def lacks(self) -> Set[Ability]:
        return COPY_ON_WRITE | {Ability.TRIM}

    def inspect(self) -> VolumeInfo | None:
        output = query_if_exists(
            *self._report_argv("lv_size,lv_uuid"),
            *("--units", "b", "--nosuffix"),
            missing="Failed to find logical volume",
        )
        if output is None:
            return None
        size, uuid = output.split()
        return VolumeInfo(int(size), uuid)

    def plan_allocate(self, size: int) -> Commands:
        options = ("--yes", "--wipesignatures", "y", "--size", f"{self.round_size(size)}b")
        return (
            plan_create_logical_volume(self.group, self.name, *options, self.group),
            self._plan_zero(0, created_this_run(self._full_name)),
            *self._plan_refresh(),
        )

    def plan_delete(self, seen: VolumeInfo) -> Commands:
        delete = destructive_command(
            "lvremove", "--yes", self._full_name, preconditions=[self._require_unchanged(seen)]
        )
        return delete, *self._plan_refresh()

    def plan_grow(self, seen: VolumeInfo, size: int) -> Commands:
        """A cancellation waits for the zeroing, because nothing records that it is missing."""
        extend = replace(self._plan_extend(seen, size), final=True)
        return extend, self._plan_zero(seen.size, self._require_unchanged(seen))

    def _plan_extend(self, seen: VolumeInfo, size: int) -> Command:
        sizes = (*self._report_argv("lv_size"), "--units", "b", "--nosuffix")
        # If the volume had grown meanwhile, its guest could have data beyond the offset.
        same = require_output(*sizes, contains=str(seen.size))
        extend = self._lvm_argv("lvextend", "--size", f"{self.round_size(size)}b", self._full_name)
        return Command(extend, preconditions=(same,))

    def _plan_zero(self, offset: int, precondition: Precondition) -> Command:
        options = ("--force", "--zeroout", "--offset", str(offset))
        return destructive_command(
            "blkdiscard", *options, self.source.path, preconditions=[precondition]
        )

    @property
    def _full_name(self) -> str:
        return f"{self.group}/{self.name}"

    def _require_unchanged(self, seen: VolumeInfo) -> Precondition:
        return require_output(*self._report_argv("lv_uuid"), contains=seen.identity)

    def _report_argv(self, fields: str) -> tuple[str, ...]:
        return self._lvm_argv(*_report_argv(fields, self._full_name))

    def _lvm_argv(self, program: str, *arguments: str) -> tuple[str, ...]:
        return program, *arguments


@dataclass(frozen=True, kw_only=True)
class LvmFileSystem(SiblingSnapshots):
    """A logical volume with ext4. Without `thin_pool`, it is thick."""

    group: str
    thin_pool: str = ""

    @property
    def location(self) -> str:
        return f"/dev/{self._full_name}"

    @property
    def lxc_source(self) -> str:
        return f"lvm:{self.location}"

    @property
    def description(self) -> str:
        return "a logical volume"

    @property
    def lacks(self) -> Set[Ability]:
        return frozenset() if self.thin_pool else COPY_ON_WRITE | {Ability.TRIM}

    @property
    def identity_argv(self) -> tuple[str, ...]:
        return _report_argv("lv_uuid", self._full_name)

    def exists(self) -> bool:
        return self.stored_name in self._list_names()

    def list_storage_snapshots(self) -> Snapshots:
        return parse_snapshots(self._list_names())

    def measure_space(self) -> Space | None:
        return measure_thin_pool(self.group, self.thin_pool) if self.thin_pool else None

    def plan_allocate(self, size: int) -> Commands:
        make = command("mkfs.ext4", "-q", self.location)
        discard = (command(*ENABLE_DISCARD, self.location),) if self.thin_pool else ()
        return self._plan_create(size), make, *discard, *self.plan_open()

    def needs_discard(self) -> bool:
        """Return whether it is a thin ext4 that keeps deleted data, for lack of `discard`."""
        if not self.thin_pool or not Path(self.location).exists():
            return False
        with open(self.location, "rb") as device:
            magic, options = SUPERBLOCK.unpack(device.read(SUPERBLOCK.size))
        return bool(magic == EXT4_MAGIC and not options & DISCARD_BIT)

    def plan_enable_discard(self) -> Commands:
        """Return deleted data to the pool, now and from now on. The volume may be in use."""
        alone = ("unshare", "--mount", "--propagation=slave")
        trim = command(*alone, "sh", "-c", TRIM_SCRIPT, "sh", self.location)
        return trim, command(*ENABLE_DISCARD, self.location)

    def plan_open(self) -> Commands:
        return (
            command("install", "--directory", self.path),
            command("mount", self.location, self.path, undo=("umount", self.path)),
        )

    def plan_close(self) -> Commands:
        return (command("umount", self.path),)

    def plan_extend(self, size: int) -> Commands:
        # LVM rounds to extents, and fails if the volume has that size.
        is_enough = require_output(
            *("lvs", "--noheadings", "--options", "lv_name", "--select", f"lv_size>={size}b"),
            self._full_name,
            contains=self.stored_name,
        )
        extend = command("lvextend", "--size", f"{size}b", self._full_name)
        return (replace(extend, reached=is_enough),)

    def plan_grow_file_system(self) -> Commands:
        return (command("resize2fs", self.location),)

    def plan_trim(self) -> Commands:
        return () if Ability.TRIM in self.lacks else self._plan_trim_device()

    def plan_snapshot(self, label: str) -> Commands:
        """LVM freezes the file system briefly."""
        self._require(Ability.SNAPSHOT)
        options = (*IGNORE_THRESHOLD, "--snapshot", "--name", f"{self.stored_name}.{label}")
        return (command("lvcreate", *options, self._full_name),)

    def plan_rollback(self, seen: VolumeInfo, label: str) -> Commands:
        regrow = self._plan_restore_size(seen.size, self._measure)
        return *super().plan_rollback(seen, label), regrow

    def plan_link(self, base: Volume, size: int) -> Commands:
        """The clone does not depend on its base."""
        self._require(Ability.LINK)
        origin = replace(self, name=base.name)._full_name
        options = (*IGNORE_THRESHOLD, "--snapshot", *NO_ACTIVATION_SKIP, origin)
        return (plan_create_logical_volume(self.group, self.stored_name, *options),)

    def plan_copy(self, base: FileSystemVolume, size: int) -> Commands:
        if not self.thin_pool:
            # A thick volume would show an earlier volume's data in the blocks that dd skips.
            return self._plan_copy_blocks(base, size, "fsync")
        moment = replace(self, name=temporary_snapshot_name(base.name, self.name))
        return (
            plan_delete_leftover(*moment._delete_argv()),
            *moment.plan_link(base, size),
            *self._plan_copy_blocks(moment, size, "sparse,fsync"),
            *moment.plan_remove((), [created_this_run(moment._full_name)]),
        )

    def _plan_copy_blocks(self, base: Volume, size: int, conversions: str) -> Commands:
        files = (f"if={base.source.path}", f"of={self.location}")
        options = ("bs=4M", f"conv={conversions}", "status=none")
        return self._plan_create(size), plan_metered_copy("dd", *files, *options, total=size)

    def _plan_create(self, size: int) -> Command:
        place: tuple[str, ...] = ("--size", f"{size}b", self.group)
        if self.thin_pool:
            pool = f"{self.group}/{self.thin_pool}"
            place = (*IGNORE_THRESHOLD, "--thin", "--virtualsize", f"{size}b", pool)
        wipe = ("--yes", "--wipesignatures", "y")
        return plan_create_logical_volume(self.group, self.stored_name, *wipe, *place)

    def _require(self, ability: Ability) -> None:
        if ability in self.lacks:
            raise ContainerError(
                f"{ability.value} need a thin pool, but volume group {self.group} has none"
            )

    def _measure(self) -> int:
        return int(
            run([*_report_argv("lv_size", self._full_name), "--units=b", "--nosuffix"]).stdout
        )

    def _list_names(self) -> list[str]:
        options = ["--reportformat", "json", "--options", "lv_name", "--sort", "lv_time"]
        report = json.loads(run(["lvs", *options, self.group]).stdout)
        return [str(row["lv_name"]) for row in report["report"][0]["lv"]]

    @property
    def _full_name(self) -> str:
        return f"{self.group}/{self.stored_name}"

    def _rename_argv(self, new: Self) -> tuple[str, ...]:
        return "lvrename", self.group, self.stored_name, new.stored_name

    def _delete_argv(self, *others: Self) -> tuple[str, ...]:
        return "lvremove", "--yes", *(each._full_name for each in (self, *others))


def avoid_reserved_names(name: str) -> str:
    """Return a name for a new volume that LVM accepts."""
    return ("vm-" if name.startswith(RESERVED_PREFIXES) else "") + RESERVED_PARTS.sub("-", name)


def plan_create_logical_volume(group: str, name: str, *options: str) -> Command:
    """Plan `lvcreate`. A tag marks the volume as this run's."""
    made = f"{group}/{name}"
    return plan_create_with_undo(
        *("lvcreate", "--name", name, "--addtag", THIS_RUN, *options),
        undo=("lvremove", "--yes", made),
        mine=created_this_run(made),
    )


def created_this_run(volume: str) -> Precondition:
    """Require that this run has created the logical volume GROUP/NAME."""
    return require_output(*_report_argv("lv_tags", volume), contains=THIS_RUN)


def _report_argv(fields: str, volume: str) -> tuple[str, ...]:
    return "lvs", "--noheadings", "--options", fields, volume
