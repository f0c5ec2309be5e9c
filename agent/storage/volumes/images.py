"""The volumes that qemu-img resizes and snapshots: files, and disks on a server."""

from __future__ import annotations

import json
from abc import abstractmethod
from collections.abc import Set
from dataclasses import dataclass

from agent.core.command_plan import command, destructive_command, plan_create_with_undo
from agent.core.preconditions import Precondition, require_output
from agent.storage.volumes.model import (
    COPY_ON_WRITE,
    QCOW2,
    Ability,
    Commands,
    Volume,
    VolumeInfo,
    query_if_exists,
)


@dataclass(frozen=True, kw_only=True)
class ImageVolume(Volume):
    """A volume whose size and snapshots qemu-img reads and changes."""

    @property
    def lacks(self) -> Set[Ability]:
        return frozenset() if self.format == QCOW2 else COPY_ON_WRITE

    @property
    def has_snapshots(self) -> bool:
        """Whether the volume can have snapshots."""
        return Ability.SNAPSHOT not in self.lacks

    def inspect(self) -> VolumeInfo | None:
        output = query_if_exists(*self._info_argv(), missing="No such file or directory")
        if output is None:
            return None
        found = json.loads(output)
        size, snapshots = found["virtual-size"], found.get("snapshots", ())
        return VolumeInfo(size, self._read_identity(size), tuple(x["name"] for x in snapshots))

    def plan_grow(self, seen: VolumeInfo, size: int) -> Commands:
        # Without --shrink, qemu-img refuses to make an image smaller.
        image = self.image
        options = (*image.options, "-f", image.format)
        return (
            command("qemu-img", "resize", *options, image.location, str(self.round_size(size))),
        )

    def plan_snapshot(self, label: str) -> Commands:
        create, delete = (self._snapshot_argv(option, label) for option in ("-c", "-d"))
        return (plan_create_with_undo(*create, undo=delete),)

    def plan_delete_snapshot(self, seen: VolumeInfo, label: str) -> Commands:
        return (
            destructive_command(
                *self._snapshot_argv("-d", label), preconditions=[self._require_unchanged(seen)]
            ),
        )

    def plan_rollback(self, seen: VolumeInfo, label: str) -> Commands:
        return (
            destructive_command(
                *self._snapshot_argv("-a", label), preconditions=[self._require_unchanged(seen)]
            ),
        )

    def _snapshot_argv(self, option: str, label: str) -> tuple[str, ...]:
        if not self.has_snapshots:
            self._refuse("cannot have snapshots")
        return "qemu-img", "snapshot", *self.image.options, option, label, self.image.location

    def _info_argv(self) -> tuple[str, ...]:
        image = self.image
        options = ("--force-share", "--output=json", *image.options, "-f", image.format)
        return "qemu-img", "info", *options, image.location

    @abstractmethod
    def _read_identity(self, size: int) -> str:
        """Return the text that `_require_unchanged` expects."""

    def _require_unchanged(self, seen: VolumeInfo) -> Precondition:
        return require_output(*self._info_argv(), contains=seen.identity)
