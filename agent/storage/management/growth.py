"""Plans to grow a storage onto enlarged disks, free space in its volume group, or new disks."""

from __future__ import annotations

import fcntl
import json
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from agent.core.command_plan import Command, command, destructive_command, plan_call
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.sizes import format_bytes
from agent.node import config
from agent.node.disk import arrays
from agent.node.disk.query import disk_path
from agent.node.storage import Directory, LvmThin, StorageKind, Zfs
from agent.storage import mounts, registry, thin
from agent.storage.images import grow_with_pools
from agent.storage.locks.cluster import lock_volume_group
from agent.storage.management.new_disks import NewDisk, read_new_disk
from agent.storage.model import Drbd, Lvm, SharedLvm
from agent.storage.volumes.query import DEFAULT_STORAGE

# The root's volume group keeps an eighth, and at most this, for the snapshot of an upgrade.
MAX_ROOT_RESERVE = 16 << 30
# The start of a physical volume, which LVM's label and metadata take.
LABEL_BYTES = 1 << 20
MAX_METADATA_BYTES = 15 << 30


@dataclass(frozen=True)
class VolumeGroup:
    """A group's devices, and its sizes in bytes as they are after `pvresize`."""

    devices: tuple[str, ...]
    extent: int
    size: int
    free: int

    def with_disks(self, disks: Sequence[NewDisk]) -> VolumeGroup:
        """Return the group after `vgextend`."""
        added = sum(self.round_down(disk.size - LABEL_BYTES) for disk in disks)
        return replace(self, size=self.size + added, free=self.free + added)

    def round_down(self, size: int) -> int:
        """Return the bytes of the whole extents in a size."""
        return max(size, 0) // self.extent * self.extent


def find_storage(name: str) -> StorageKind:
    """Return an added storage, an extra pool or the node's own. Raises SlipwayError."""
    node = config.load()
    own = [DEFAULT_STORAGE, *([config.ZFS_POOL] if isinstance(node.storage, Zfs) else [])]
    known = {**dict.fromkeys(own, node.storage), **node.data_pools, **registry.load()}
    if name not in known:
        hint = f"its storages are: {', '.join(sorted(known))}"
        raise SlipwayError(f"this node has no storage {name}", hint=hint, code=ErrorCode.NOT_FOUND)
    return known[name]


def plan_growth(name: str, storage: StorageKind, disks: Sequence[str], size: int) -> list[Command]:
    """Plan the growth. `size` is what a thin pool gains; 0 means all. Raises SlipwayError."""
    if size and not (isinstance(storage, LvmThin) and storage.thin_pool):
        raise _refuse(name, "only a thin pool grows by a size; this storage takes all new space")
    refresh = Command(("virsh", "pool-refresh", "--pool", name), may_fail=True)
    match storage:
        case LvmThin(thin_pool=""):
            raise _refuse(name, "it is on the root file system, because the node has no thin pool")
        case LvmThin() | Lvm():
            return [*_plan_lvm(name, storage, disks, size), refresh]
        case Drbd():
            raise _refuse(name, "a mirror keeps its size; create another one on the new disks")
        case SharedLvm() if disks:
            raise _refuse(name, f"to give it a LUN, run: slipway storage set {name} --wwid WWID")
        case SharedLvm():
            return list(_plan_shared_group(name, storage))
        case Zfs():
            return [*_plan_zfs(name, storage.dataset.partition("/")[0], disks), refresh]
        case Directory() if mounts.find_mount(storage.path)[2] == "btrfs":
            return [*_plan_btrfs(name, storage.path, disks), refresh]
        case Directory():
            _, device, kind, _ = mounts.find_mount(storage.path)
            raise _refuse(name, f"it is on {kind}; enlarge {device} and that file system yourself")
    raise _refuse(name, "it gets its space from its server")


def _plan_lvm(
    name: str, storage: LvmThin | Lvm, names: Sequence[str], size: int
) -> Iterator[Command]:
    title, own = storage.volume_group, config.load().storage
    is_root = isinstance(own, LvmThin) and own.volume_group == title
    group = _read_group(title)
    disks = _read_disks(names, group.devices, is_for_root=is_root)
    yield command("pvresize", *group.devices)
    yield from _plan_adding(disks, "vgextend", title)
    if isinstance(storage, LvmThin):
        group, pool = group.with_disks(disks), thin.read_pool_usage(title, storage.thin_pool)
        reserve = min(MAX_ROOT_RESERVE, group.size // 8) if is_root and not size else 0
        data, metadata = divide_space(group, pool, size, reserve)
        if not data:
            free = format_bytes(max(group.free - reserve, 0))
            hint = "Enlarge one of its disks or partitions, or give a blank disk with --disk."
            hint += " With --size, the pool can take the upgrades' reserve." if reserve else ""
            raise _refuse(name, f"its volume group has only {free} to spare", hint)
        if metadata:
            yield command("lvextend", "--poolmetadatasize", f"+{metadata}b", str(storage))
        yield command("lvextend", "--size", f"+{data}b", str(storage))
        yield plan_call(grow_with_pools, "reconcile", "run", "thin-pools")


def divide_space(
    group: VolumeGroup, pool: thin.ThinUsage, size: int, reserve: int
) -> tuple[int, int]:
    """Return the bytes that a pool's data and metadata gain; no data if they do not fit. Pure.

    The metadata gains up to 1 % of the growth, and LVM has a spare copy of it.
    """
    spare = group.free - reserve
    wanted = -(-size // group.extent) * group.extent or spare
    share = min((pool.data + wanted) // 100, MAX_METADATA_BYTES)
    metadata = group.round_down(min(share - pool.metadata, wanted // 100))
    available = group.round_down(spare - 2 * metadata)
    return (available if not size else wanted if wanted <= available else 0), metadata


def _read_group(name: str) -> VolumeGroup:
    fields = "pv_name,dev_size,pe_start,pv_size,vg_size,vg_free,vg_extent_size"
    options = ("--reportformat", "json", "--units", "b", "--nosuffix", "--options", fields)
    rows = json.loads(run(["vgs", *options, name]).stdout)["report"][0]["vg"]
    sizes = (int(rows[0][key]) for key in ("vg_extent_size", "vg_size", "vg_free"))
    group = VolumeGroup(tuple(row["pv_name"] for row in rows), *sizes)
    unused = (int(x["dev_size"]) - int(x["pe_start"]) - int(x["pv_size"]) for x in rows)
    gained = sum(map(group.round_down, unused))
    return replace(group, size=group.size + gained, free=group.free + gained)


def _plan_shared_group(name: str, storage: SharedLvm) -> Iterator[Command]:
    def call_locked(call: Callable[[], object]) -> object:
        with lock_volume_group(storage.volume_group):
            return call()

    query = storage.lvm_argv("vgs", "--noheadings", "--options", "pv_name", storage.volume_group)
    members = run(query).stdout.split()
    disks = _read_disks(storage.lun_paths, members)
    if not disks:
        hint = f"To add one, run: slipway storage set {name} --wwid WWID"
        raise _refuse(name, "all its LUNs are in its volume group", hint)
    for step in _plan_adding(disks, *storage.lvm_argv("vgextend", storage.volume_group)):
        yield replace(step, guard=call_locked)


def _plan_zfs(name: str, pool: str, names: Sequence[str]) -> Iterator[Command]:
    status = json.loads(run(["zpool", "status", "-j", pool]).stdout)["pools"][pool]
    leaves = [x for role, x in arrays.zfs_disks(status) if not role and x["state"] == "ONLINE"]
    _check_not_root(name, names, mounts.find_mount(Path("/"))[1].partition("/")[0] == pool)
    # zpool refuses a vdev that has less redundancy than the others.
    first = next(iter(status["vdevs"][pool]["vdevs"].values()))
    kind = re.findall(r"^(mirror|raidz[123])-", first["name"])
    blank = _read_disks(names, [each["path"] for each in leaves], is_zfs=True)
    disks = [replace(disk, path=_find_stable_path(disk.path)) for disk in blank]
    if disks:
        yield command("zpool", "add", "-n", pool, *kind, *(disk.path for disk in disks))
    # With the path of its partition, ZFS cannot enlarge a whole disk.
    expand = command("zpool", "online", "-e", pool, *(each["name"] for each in leaves))
    guard = partial(_keep_partitions, [*(x["path"] for x in leaves), *(x.path for x in disks)])
    for step in (expand, *_plan_adding(disks, "zpool", "add", pool, *kind)):
        yield replace(step, guard=guard)


def _keep_partitions(devices: Sequence[str], call: Callable[[], object]) -> object:
    """udev rereads a table that was written, and its partitions vanish just as ZFS opens them.

    A shared lock prevents that. An exclusive one would also hold up the links that ZFS waits for.
    """
    parents = arrays.map_partitions_to_disks()
    with ExitStack() as stack:
        for disk in {parents[x] for x in map(disk_path, devices) if x in parents}:
            fcntl.flock(stack.enter_context(open(disk, "rb")), fcntl.LOCK_SH)
        return call()


def _plan_btrfs(name: str, path: Path, names: Sequence[str]) -> Iterator[Command]:
    point, source, _, _ = mounts.find_mount(path)
    _check_not_root(name, names, source == mounts.find_mount(Path("/"))[1])
    shown = run(["btrfs", "filesystem", "show", "--raw", point]).stdout
    members = [each for each in arrays.btrfs_members(shown, {}) if each.good]
    disks = _read_disks(names, [each.path for each in members])
    yield from (command("btrfs", "filesystem", "resize", f"{x.key}:max", point) for x in members)
    for step in _plan_adding(disks, "btrfs", "device", "add"):
        yield replace(step, argv=(*step.argv, str(point)))


def _check_not_root(name: str, disks: Sequence[str], is_root: bool) -> None:
    if disks and is_root:
        hint = "Create another pool on the disk, and add that with: slipway storage create"
        raise _refuse(name, "the node boots from its pool, which takes no further disk", hint)


def _find_stable_path(device: str) -> str:
    links = (x for x in sorted(Path("/dev/disk/by-id").glob("*")) if str(x.resolve()) == device)
    return str(next(links, device))


def _read_disks(
    names: Sequence[str], peers: Sequence[str], *, is_for_root: bool = False, is_zfs: bool = False
) -> list[NewDisk]:
    """An interrupted command may have added a disk already. ZFS partitions a whole disk."""
    parents = arrays.map_partitions_to_disks() if names and is_zfs else {}
    present = {parents.get(path, path) for path in map(disk_path, peers)}
    new = (path for path in dict.fromkeys(map(disk_path, names)) if path not in present)
    return [read_new_disk(path, peers, is_for_root=is_for_root) for path in new]


def _plan_adding(disks: Sequence[NewDisk], *argv: str) -> Iterator[Command]:
    if disks:
        preconditions = [precondition for disk in disks for precondition in disk.preconditions]
        yield destructive_command(
            *argv, *(disk.path for disk in disks), preconditions=preconditions
        )


def _refuse(name: str, reason: str, hint: str | None = None) -> SlipwayError:
    return SlipwayError(reason, where=f"storage {name}", hint=hint, code=ErrorCode.CONFLICT)
