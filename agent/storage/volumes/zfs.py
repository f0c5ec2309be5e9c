"""Volumes on ZFS: zvols, and datasets with files."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence, Set
from dataclasses import dataclass, field, replace
from typing import Self

from agent.core.command_plan import (
    THIS_RUN,
    Command,
    command,
    destructive_command,
    plan_create_with_undo,
)
from agent.core.errors import ContainerError, ErrorCode, SlipwayError
from agent.core.preconditions import Precondition, require_output
from agent.core.process import run
from agent.storage.sources import DeviceSource
from agent.storage.space import Space, measure_dataset
from agent.storage.volumes.file_systems import (
    CLONE_SNAPSHOT_PREFIX,
    FileSystemVolume,
    Snapshots,
    parse_snapshots,
    plan_delete_leftover,
)
from agent.storage.volumes.meters import plan_metered_copy
from agent.storage.volumes.model import MIB, Ability, Commands, Volume, VolumeInfo, query_if_exists
from agent.storage.zvols import ZVOLS

RUN_ID_PROPERTY = "slipway:run"
# The snapshots of replication. A rollback deletes them, and it continues from an older snapshot.
REPLICATION_PREFIX = "syncoid_"
# udev opens a device after each change, and ZFS does not destroy a volume that is open.
SETTLE = ("udevadm", "settle", "--timeout=30")
# The partitions inside a zvol are its guest's.
HIDE_PARTITIONS = ("-o", "volmode=dev")
# systemd's journal and file capabilities need these.
DATASET_PROPERTIES = ("-o", "acltype=posixacl", "-o", "xattr=sa")


@dataclass(frozen=True, kw_only=True)
class ZfsVolume(Volume):
    """A zvol below the dataset `parent`. `is_sparse` applies when it is created."""

    GRANULARITY = MIB

    parent: str
    is_sparse: bool = field(default=True, compare=False)

    @property
    def dataset(self) -> str:
        """The volume's full name in ZFS."""
        return f"{self.parent}/{self.name}"

    @property
    def source(self) -> DeviceSource:
        return DeviceSource(str(ZVOLS / self.dataset), format=self.format)

    @property
    def description(self) -> str:
        return "a ZFS volume"

    @property
    def lacks(self) -> Set[Ability]:
        return {Ability.OLDER_ROLLBACK}

    def inspect(self) -> VolumeInfo | None:
        return self.inspect_through(lambda *argv: argv)

    def inspect_through(self, wrap: Callable[..., tuple[str, ...]]) -> VolumeInfo | None:
        """Read the volume's state with the command line that `wrap` makes of the query's words."""
        options = ("-H", "-p", "-d", "1", "-t", "all", "-s", "createtxg")
        fields = ("-o", "name,guid,volsize,clones")
        argv = wrap("zfs", "list", *options, *fields, self.dataset)
        output = query_if_exists(*argv, missing="dataset does not exist")
        if output is None:
            return None
        rows = {name: rest for name, *rest in (line.split("\t") for line in output.splitlines())}
        guid, size, _ = rows.pop(self.dataset)
        snapshots = {name.partition("@")[2]: row[2] for name, row in rows.items() if "@" in name}
        origins = {
            clone: snapshot
            for snapshot, clones in snapshots.items()
            for clone in clones.split(",")
            if clone not in ("", "-")
        }
        # A file system has no volsize.
        size_bytes = int(size) if size.isdigit() else 0
        return VolumeInfo(size_bytes, guid, (*snapshots,), (*origins,), origins=origins)

    def measure_space(self) -> Space:
        return measure_dataset(self.parent)

    def plan_allocate(self, size: int) -> Commands:
        options = (*HIDE_PARTITIONS, *("-s",) * self.is_sparse, "-V", str(self.round_size(size)))
        return plan_create_dataset("create", self.dataset, *options), *self._plan_appear()

    def plan_link(self, base: Volume, size: int) -> Commands:
        origin = f"{self.parent}/{base.name}@clone-{THIS_RUN}"
        return (
            plan_create_dataset("snapshot", origin),
            plan_create_dataset("clone", self.dataset, *HIDE_PARTITIONS, origin=origin),
            # ZFS defers this until the clone is deleted.
            destructive_command(
                "zfs", "destroy", "-d", origin, preconditions=[created_this_run(origin)]
            ),
            *self._plan_appear(),
        )

    def plan_delete(self, seen: VolumeInfo) -> Commands:
        self._check_no_clones(seen)
        delete = destructive_command(
            "zfs", "destroy", "-r", self.dataset, preconditions=[self._require_unchanged(seen)]
        )
        return Command(SETTLE, may_fail=True), delete, *self._plan_refresh()

    def plan_grow(self, seen: VolumeInfo, size: int) -> Commands:
        # ZFS would also shrink the volume.
        same = require_output(*_get_argv("volsize", self.dataset), contains=str(seen.size))
        grow = command(
            "zfs", "set", f"volsize={self.round_size(max(size, seen.size))}", self.dataset
        )
        return (replace(grow, preconditions=(same,)),)

    def plan_snapshot(self, label: str) -> Commands:
        return (plan_create_dataset("snapshot", f"{self.dataset}@{label}"),)

    def plan_delete_snapshot(self, seen: VolumeInfo, label: str) -> Commands:
        snapshot = f"{self.dataset}@{label}"
        return (
            destructive_command(
                "zfs", "destroy", snapshot, preconditions=[self._require_unchanged(seen)]
            ),
        )

    def plan_rollback(self, seen: VolumeInfo, label: str) -> Commands:
        newer = seen.snapshots[seen.snapshots.index(label) + 1 :]
        if kept := exclude_replication(newer):
            raise SlipwayError(
                f"ZFS can roll back only to the newest snapshot; newer are: {', '.join(kept)}",
                where=self.dataset,
                hint="delete the newer snapshots first",
                code=ErrorCode.CONFLICT,
            )
        if clones := [clone for clone, origin in seen.origins.items() if origin in newer]:
            raise SlipwayError(
                f"ZFS cannot roll back past the origin of these volumes: {', '.join(clones)}",
                where=self.dataset,
                hint="Recover the data that you need, and delete them with: zfs destroy -r",
                code=ErrorCode.CONFLICT,
            )
        rollback = destructive_command(
            "zfs",
            "rollback",
            "-r",
            f"{self.dataset}@{label}",
            preconditions=[self._require_unchanged(seen)],
        )
        return Command(SETTLE, may_fail=True), rollback

    def _plan_appear(self) -> Commands:
        wait = command("udevadm", "wait", "--timeout=60", self.source.path, undo=SETTLE)
        return wait, *self._plan_refresh()

    def _check_no_clones(self, seen: VolumeInfo) -> None:
        if seen.clones:
            raise SlipwayError(
                f"{self} has linked clones: {', '.join(seen.clones)}",
                hint="delete them, or move them to another storage, first",
                code=ErrorCode.CONFLICT,
            )

    def _require_unchanged(self, seen: VolumeInfo) -> Precondition:
        return require_output(*_get_argv("guid", self.dataset), contains=seen.identity)


@dataclass(frozen=True, kw_only=True)
class ZfsFileSystem(FileSystemVolume):
    """A dataset below `parent`, which ZFS keeps mounted at `path`."""

    parent: str

    @property
    def location(self) -> str:
        return f"{self.parent}/{self.stored_name}"

    @property
    def description(self) -> str:
        return "a ZFS dataset"

    @property
    def lacks(self) -> Set[Ability]:
        return {Ability.OLDER_ROLLBACK}

    @property
    def identity_argv(self) -> tuple[str, ...]:
        return "zfs", "get", "-H", "-o", "value", "guid", self.location

    def exists(self) -> bool:
        return run(["zfs", "list", self.location], check=False).status == 0

    def list_snapshots(self) -> tuple[str, ...]:
        return tuple(label for _, label in self._find_snapshots(self.location, 1))

    def list_storage_snapshots(self) -> Snapshots:
        return self._find_snapshots(self.parent, 2)

    def measure_space(self) -> Space:
        return measure_dataset(self.parent)

    def plan_allocate(self, size: int) -> Commands:
        return (plan_create_dataset("create", self.location, *self._properties),)

    def plan_limit(self, size: int) -> Commands:
        """Near its quota, ZFS writes only a few files per second. Extracting a template into a disk
        that is too small would take hours to fail.
        """
        return self.plan_extend(size)

    def plan_extend(self, size: int) -> Commands:
        return (command("zfs", "set", f"refquota={size}", self.location),)

    def plan_rename(self, new: Self, snapshots: Sequence[str]) -> Commands:
        old, renamed = self.location, new.location
        here, there = (("zfs", "set", f"mountpoint={x.path}", old) for x in (self, new))
        undo = ("zfs", "rename", renamed, old)
        return (
            command(*there, undo=here),
            plan_create_with_undo("zfs", "rename", old, renamed, undo=undo),
        )

    def plan_snapshot(self, label: str) -> Commands:
        return (command("zfs", "snapshot", f"{self.location}@{label}"),)

    def plan_delete_snapshot(self, seen: VolumeInfo, label: str) -> Commands:
        return (command("zfs", "destroy", f"{self.location}@{label}"),)

    def plan_rollback(self, seen: VolumeInfo, label: str) -> Commands:
        if newer := seen.snapshots[seen.snapshots.index(label) + 1 :]:
            remove = f"slipway container snapshot {self.name} {newer[-1]} --remove"
            raise ContainerError(
                f"ZFS can roll back only to the newest snapshot; newer are: {', '.join(newer)}",
                hint=f"delete them first: {remove}",
            )
        # -r removes the newer replication snapshots; replication continues from this snapshot.
        return (command("zfs", "rollback", "-r", f"{self.location}@{label}"),)

    def plan_link(self, base: Volume, size: int) -> Commands:
        """The origin snapshot is deleted together with the clone."""
        origin, taken = self._plan_origin(base)
        return (
            *taken,
            plan_create_dataset("clone", self.location, *self._properties, origin=origin),
            *self.plan_limit(size),
            destructive_command(
                "zfs", "destroy", "-d", origin, preconditions=[created_this_run(origin)]
            ),
        )

    def plan_copy(self, base: FileSystemVolume, size: int) -> Commands:
        origin, taken = self._plan_origin(base)
        files = base.path / ".zfs/snapshot" / origin.partition("@")[2]
        return (
            *taken,
            *self.plan_allocate(size),
            plan_metered_copy("cp", "--archive", f"{files}/.", self.path),
            *self.plan_limit(size),
            destructive_command("zfs", "destroy", origin, preconditions=[created_this_run(origin)]),
        )

    def plan_remove(
        self, snapshots: Sequence[str], preconditions: Sequence[Precondition]
    ) -> Commands:
        return (
            destructive_command("zfs", "destroy", "-r", self.location, preconditions=preconditions),
        )

    @property
    def _properties(self) -> tuple[str, ...]:
        return *DATASET_PROPERTIES, "-o", f"mountpoint={self.path}"

    def _plan_origin(self, base: Volume) -> tuple[str, Commands]:
        origin = f"{base.source.path}@{CLONE_SNAPSHOT_PREFIX}{self.name}"
        left = plan_delete_leftover("zfs", "destroy", origin)
        return origin, (left, plan_create_dataset("snapshot", origin))

    def _find_snapshots(self, dataset: str, depth: int) -> Snapshots:
        options = ["-H", "-t", "snapshot", "-o", "name", "-s", "createtxg", "-d", str(depth)]
        names = run(["zfs", "list", *options, dataset], check=False).stdout.splitlines()
        found = parse_snapshots((x.removeprefix(f"{self.parent}/") for x in names), "@")
        internal = (CLONE_SNAPSHOT_PREFIX, REPLICATION_PREFIX)
        return [(name, label) for name, label in found if not label.startswith(internal)]


def exclude_replication(snapshots: Iterable[str]) -> list[str]:
    """Return the snapshots that were not taken for replication."""
    return [each for each in snapshots if not each.startswith(REPLICATION_PREFIX)]


def plan_create_dataset(verb: str, made: str, *options: str, origin: str = "") -> Command:
    """Plan `zfs create`, `snapshot` or `clone`. A property marks the result as this run's."""
    mark, origins = ("-o", f"{RUN_ID_PROPERTY}={THIS_RUN}"), [origin] if origin else []
    return plan_create_with_undo(
        *("zfs", verb, *mark, *options, *origins, made),
        undo=("zfs", "destroy", "-r", made),
        mine=created_this_run(made),
    )


def created_this_run(made: str) -> Precondition:
    """Require that this run has created a dataset or snapshot."""
    return require_output(
        "zfs", "get", "-H", "-o", "value", RUN_ID_PROPERTY, made, contains=THIS_RUN
    )


def _get_argv(name: str, dataset: str) -> tuple[str, ...]:
    return "zfs", "get", "-H", "-p", "-o", "value", name, dataset
