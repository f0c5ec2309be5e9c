"""A container's disk on a mirror."""

from __future__ import annotations

from collections.abc import Sequence, Set
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

from agent.core.command_plan import command, run_plan
from agent.core.errors import ContainerError, ErrorCode
from agent.core.preconditions import Precondition
from agent.core.process import run
from agent.storage.drbd.state import STATUS_HINT, list_mirrors
from agent.storage.states import list_connected_without_pool
from agent.storage.volumes.ext4_images import MKFS, MULTIPLE_MOUNT_PROTECTION, Ext4Image
from agent.storage.volumes.file_systems import Snapshots
from agent.storage.volumes.model import COPY_ON_WRITE, Ability, Commands
from agent.storage.volumes.query import inspect_existing
from agent.storage.volumes.shared_lvm import SharedLvmVolume


@dataclass(frozen=True, kw_only=True)
class MirroredFileSystem(Ext4Image):
    """ext4 on a thick logical volume, which is active only while it is mounted."""

    group: str

    @property
    def location(self) -> str:
        return f"/dev/{self.group}/{self.stored_name}"

    @property
    def description(self) -> str:
        return "on a mirror"

    @property
    def lacks(self) -> Set[Ability]:
        return COPY_ON_WRITE | {Ability.TRIM}

    @property
    def identity_argv(self) -> tuple[str, ...]:
        fields = ("--noheadings", "--options", "lv_uuid")
        return self.find_device().luns.lvm_argv("lvs", *fields, self.location)

    def find_device(self) -> SharedLvmVolume:
        """Return the logical volume. Raises ContainerError unless this node can use the mirror."""
        mirror = list_mirrors().get(self.storage)
        if not mirror or self.storage not in list_connected_without_pool():
            message = f"the storage {self.storage} is not active"
            raise ContainerError(message, hint=STATUS_HINT, code=ErrorCode.UNAVAILABLE)
        return SharedLvmVolume(
            storage=self.storage, name=self.stored_name, group=self.group, luns=mirror
        )

    def exists(self) -> bool:
        return self.find_device().inspect() is not None

    def list_storage_snapshots(self) -> Snapshots:
        return []

    def plan_allocate(self, size: int) -> Commands:
        make = command(*MKFS, *MULTIPLE_MOUNT_PROTECTION, self.location)
        return *self.find_device().plan_allocate(size), make, *self.plan_open()

    def plan_extend(self, size: int) -> Commands:
        device = self.find_device()
        seen = inspect_existing(device)
        return device.plan_grow(seen, size) if size > seen.size or seen.unzeroed else ()

    def plan_grow_file_system(self) -> Commands:
        return (command("resize2fs", self.location),)

    def plan_trim(self) -> Commands:
        return ()

    def plan_rename(self, new: Self, snapshots: Sequence[str]) -> Commands:
        return (self.find_device().plan_rename(new.stored_name),)

    def plan_remove(
        self, snapshots: Sequence[str], preconditions: Sequence[Precondition]
    ) -> Commands:
        device = self.find_device()
        (delete,) = device.plan_delete(inspect_existing(device))
        return *self.plan_close(), replace(
            delete, preconditions=(*preconditions, *delete.preconditions)
        )

    def _mount(self) -> None:
        run_plan(self.find_device().plan_open())
        run(["mount", "--types", "ext4", self.location, self.path])

    def _detach(self) -> bool:
        if Path(self.location).exists():
            run(["dmsetup", "remove", self.location], check=False)
        return not Path(self.location).exists()
