"""ZFS volumes on a server, each of which is exported as an iSCSI target that QEMU connects to."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Set
from dataclasses import dataclass, replace

from agent.core.command_plan import Command, run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.ports import format_host
from agent.core.progress import warn
from agent.storage.model import secret_id
from agent.storage.registry import secret_path
from agent.storage.sources import DeviceSource
from agent.storage.space import Space
from agent.storage.volumes.model import MIB, Ability, Commands, Image, Volume, VolumeInfo
from agent.storage.volumes.zfs import ZfsVolume
from agent.storage.zfs_server import ZfsServer

# The volume's name is a part of its target's name.
VALID_NAME = re.compile(r"[a-z0-9][a-z0-9.-]{0,99}")


@dataclass(frozen=True, kw_only=True)
class ZfsIscsiVolume(Volume):
    """A zvol on a storage server. Its plans are those of a local zvol, run over SSH."""

    GRANULARITY = MIB

    server: ZfsServer

    def __post_init__(self) -> None:
        if not VALID_NAME.fullmatch(self.name):
            raise SlipwayError(
                f"{self} cannot be exported, because an iSCSI name may contain only lowercase "
                "letters, digits, dots and hyphens",
                code=ErrorCode.INVALID,
            )

    @property
    def source(self) -> DeviceSource:
        return DeviceSource(
            protocol="iscsi",
            name=f"{self._target}/0",
            format=self.format,
            hosts=(self.server.storage.server,),
            username=self.server.storage.username,
            secret=secret_id(self.storage),
        )

    @property
    def image(self) -> Image:
        key, portal = f"key-{secret_id(self.storage)}", format_host(self.server.storage.server)
        place = {"transport": "tcp", "portal": portal, "target": self._target, "lun": 0}
        account = {"user": self.server.storage.username, "password-secret": key}
        file = {"driver": "iscsi", **place, **account}
        return Image(
            "json:" + json.dumps({"driver": self.format, "file": file}, separators=(",", ":")),
            self.format,
            (f"secret,id={key},file={secret_path(self.storage)}",),
        )

    @property
    def description(self) -> str:
        return "a ZFS volume on a storage server"

    @property
    def lacks(self) -> Set[Ability]:
        return self._zvol.lacks

    def inspect(self) -> VolumeInfo | None:
        return self._zvol.inspect_through(self.server.ssh_argv)

    def plan_open(self) -> Commands:
        return (self.server.plan_target("export", self._target, self._zvol.source.path),)

    def measure_space(self) -> Space:
        total, used = self.server.read_sizes()
        return Space(total, total - used, compresses=True)

    def plan_allocate(self, size: int) -> Commands:
        return self._plan_create(self._zvol.plan_allocate(size))

    def plan_link(self, base: Volume, size: int) -> Commands:
        return self._plan_create(self._zvol.plan_link(base, size))

    def plan_delete(self, seen: VolumeInfo) -> Commands:
        delete = self._plan_remotely(self._zvol.plan_delete(seen))
        return replace(self._plan_unexport(), preconditions=delete[-1].preconditions), *delete

    def plan_grow(self, seen: VolumeInfo, size: int) -> Commands:
        return self._plan_remotely(self._zvol.plan_grow(seen, size))

    def plan_snapshot(self, label: str) -> Commands:
        return self._plan_remotely(self._zvol.plan_snapshot(label))

    def plan_delete_snapshot(self, seen: VolumeInfo, label: str) -> Commands:
        return self._plan_remotely(self._zvol.plan_delete_snapshot(seen, label))

    def plan_rollback(self, seen: VolumeInfo, label: str) -> Commands:
        return self._plan_remotely(self._zvol.plan_rollback(seen, label))

    def _plan_create(self, steps: Iterable[Command]) -> Commands:
        (export,) = self.plan_open()
        return *self._plan_remotely(steps), replace(export, undo_call=self._undo_export)

    def _undo_export(self) -> None:
        try:
            run_plan([self._plan_unexport()])
        except SlipwayError as error:
            warn(f"the target of {self} could not be deleted again: {error}")

    def _plan_unexport(self) -> Command:
        return self.server.plan_target("unexport", self._target, self._zvol.source.path)

    def _plan_remotely(self, steps: Iterable[Command]) -> Commands:
        return tuple(map(self.server.plan_remotely, steps))

    @property
    def _target(self) -> str:
        return f"{self.server.storage.target}:{self.name}"

    @property
    def _zvol(self) -> ZfsVolume:
        return ZfsVolume(storage="", name=self.name, parent=self.server.storage.dataset)


def make_valid_name(stem: str) -> str:
    """Return a name for a new volume that can be a part of an iSCSI name."""
    return re.sub(r"[^a-z0-9.-]", "-", stem.lower()).lstrip(".-")
