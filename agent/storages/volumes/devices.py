"""Volumes as block devices: logical volumes, and LUNs or disks that Slipway does not manage."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NoReturn

from agent.core.command_plan import (
    THIS_RUN,
    Command,
    destructive_command,
    plan_create_with_undo,
)
from agent.core.preconditions import Precondition, require_output
from agent.guest_model.parts import DeviceSource
from agent.storages.volumes.model import (
    MIB,
    Commands,
    UnsupportedError,
    Volume,
    VolumeInfo,
    query_if_exists,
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

    def inspect(self) -> VolumeInfo | None:
        said = query_if_exists(
            *self._report_argv("lv_size,lv_uuid"),
            *("--units", "b", "--nosuffix"),
            missing="Failed to find logical volume",
        )
        if said is None:
            return None
        size, uuid = said.split()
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
            "lvremove", "--yes", self._full_name, proofs=[self._prove(seen)]
        )
        return delete, *self._plan_refresh()

    def plan_grow(self, seen: VolumeInfo, size: int) -> Commands:
        sizes = (*self._report_argv("lv_size"), "--units", "b", "--nosuffix")
        # If the volume had grown meanwhile, its guest could have data beyond the offset.
        same = require_output(*sizes, says=str(seen.size))
        extend = self._lvm_argv("lvextend", "--size", f"{self.round_size(size)}b", self._full_name)
        return Command(extend, proofs=(same,)), self._plan_zero(seen.size, self._prove(seen))

    def _plan_zero(self, offset: int, proof: Precondition) -> Command:
        options = ("--force", "--zeroout", "--offset", str(offset))
        return destructive_command("blkdiscard", *options, self.source.path, proofs=[proof])

    @property
    def _full_name(self) -> str:
        return f"{self.group}/{self.name}"

    def _prove(self, seen: VolumeInfo) -> Precondition:
        return require_output(*self._report_argv("lv_uuid"), says=seen.identity)

    def _report_argv(self, fields: str) -> tuple[str, ...]:
        return self._lvm_argv(*_report_argv(fields, self._full_name))

    def _lvm_argv(self, program: str, *arguments: str) -> tuple[str, ...]:
        return program, *arguments


@dataclass(frozen=True, kw_only=True)
class ExternalVolume(Volume):
    """An iSCSI LUN, a disk of the node, or a disk on a server that is not a configured storage.

    A guest can use it, and a device can be copied. Only its own administrator changes it.
    """

    place: DeviceSource

    @property
    def source(self) -> DeviceSource:
        return self.place

    @property
    def description(self) -> str:
        if self.storage:
            return "a LUN, which only its storage server can create, resize or delete"
        return "in none of the node's storages"

    def inspect(self) -> VolumeInfo | None:
        if not self.place.path:
            self._refuse("cannot be read")
        argv = ("blockdev", "--getsize64", self.place.path)
        said = query_if_exists(*argv, missing="No such file or directory")
        return None if said is None else VolumeInfo(int(said), "")

    def plan_allocate(self, size: int) -> Commands:
        self._refuse("cannot be created")

    def plan_delete(self, seen: VolumeInfo) -> Commands:
        self._refuse("cannot be deleted")

    def plan_grow(self, seen: VolumeInfo, size: int) -> Commands:
        self._refuse("cannot be resized")

    def _refuse(self, what: str) -> NoReturn:
        raise UnsupportedError(
            f"{self} {what}, because it is {self.description}",
            hint="use the tools of its storage, or another storage: slipway storage list",
        )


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
    return require_output(*_report_argv("lv_tags", volume), says=THIS_RUN)


def _report_argv(fields: str, volume: str) -> tuple[str, ...]:
    return "lvs", "--noheadings", "--options", fields, volume
