"""The block devices that Slipway does not manage: LUNs, and disks of the node."""

from __future__ import annotations

from collections.abc import Set
from dataclasses import dataclass
from typing import NoReturn

from agent.storage.sources import DeviceSource
from agent.storage.volumes.model import (
    COPY_ON_WRITE,
    Ability,
    Commands,
    UnsupportedError,
    Volume,
    VolumeInfo,
    query_if_exists,
)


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

    @property
    def lacks(self) -> Set[Ability]:
        return COPY_ON_WRITE | {Ability.MANAGE}

    def inspect(self) -> VolumeInfo | None:
        if not self.place.path:
            self._refuse("cannot be read")
        argv = ("blockdev", "--getsize64", self.place.path)
        output = query_if_exists(*argv, missing="No such file or directory")
        return None if output is None else VolumeInfo(int(output), "")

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
