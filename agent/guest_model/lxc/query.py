"""Queries the node's containers, and the storage and network that it offers them."""

from __future__ import annotations

import os
import re
import secrets
from contextlib import suppress
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from agent.core import schema_version
from agent.core.bounded import read_bounded
from agent.core.errors import ContainerError, ErrorCode, SlipwayError
from agent.core.process import run
from agent.guest_model.lxc.config import make_state_query
from agent.guest_model.lxc.model import (
    CONFIG_FILE,
    LXC_DIR,
    METADATA_FILE,
    ContainerDisk,
    ContainerMetadata,
    ContainerStorage,
    ImageStorage,
    MirrorStorage,
    NamedStorage,
    RbdStorage,
    container_dir,
)
from agent.guest_model.lxc.record import RECORD_COMMENT, parse_metadata
from agent.guest_model.lxc.state import INCOMPLETE, ContainerState, DiskState
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.node.config import ZFS_POOL, NodeConfig
from agent.node.ovs import query as ovs
from agent.node.storage import MOUNTS, Directory, LvmThin, Zfs
from agent.storage import registry
from agent.storage.model import Drbd, Lvm, Rbd, RemoteStorage, Storage, ThinPool
from agent.storage.mounts import is_mounted
from agent.storage.volumes.btrfs import BtrfsFileSystem

SYSFS_NET_DIR = Path("/sys/class/net")
RESOLV_CONF = Path("/etc/resolv.conf")
MOUNT_TABLE = Path("/proc/thread-self/mountinfo")
LOCAL_STORAGE = "local"
FOREIGN = "was not created by Slipway"
MAX_RECORD_BYTES = 1 << 20
_OBJECT = TypeAdapter(dict[str, object])
# LXC's own tools use this prefix for MAC addresses.
MAC_PREFIX = "00:16:3e"


def list_containers() -> tuple[str, ...]:
    """Return the names of the containers that Slipway created, and that are defined here."""
    made = {path.parent.name for path in LXC_DIR.glob(f"*/{METADATA_FILE}")}
    others = (path for path in LXC_DIR.glob(f"*/{CONFIG_FILE}") if path.parent.name not in made)
    return tuple(sorted({*made, *(path.parent.name for path in others if has_record(path))}))


def has_record(path: Path) -> bool:
    """Return whether a configuration file describes the disks of its container."""
    try:
        return RECORD_COMMENT.encode() in path.read_bytes()
    except OSError:
        return False


def read_container(
    name: str, copy: Path | None = None, record: ContainerMetadata | None = None
) -> ContainerState:
    """Read a container. Raises ContainerError if it is missing or Slipway did not create it.

    Args:
        copy: The file with its configuration, unless that is in its own directory.
        record: Its metadata, if no file of this node has it.
    """
    text = copy.read_text() if copy else read_configuration(name)
    record = record or find_metadata(name, text)
    root, *extras = (read_disk(name, disk) for disk in record.disks)
    is_complete = copy or (container_dir(name) / CONFIG_FILE).exists()
    return ContainerState(
        name=name,
        record=record,
        configuration=text,
        state=read_state(name, copy) if is_complete else INCOMPLETE,
        snapshots=root.snapshots,
        has_disk=root.exists,
        disk=root.identity,
        aside=root.aside,
        is_open=root.is_open,
        extras=tuple(extras),
        copy=copy,
    )


def find_metadata(name: str, configuration: str) -> ContainerMetadata:
    """Return a container's metadata, without querying its storages. Raises SlipwayError."""
    folder = container_dir(name)
    try:
        return parse_metadata(configuration) or read_metadata(folder)
    except (SlipwayError, OSError):
        if (folder / METADATA_FILE).exists() or RECORD_COMMENT in configuration:
            raise
    what = FOREIGN if folder.exists() else "does not exist"
    raise ContainerError(
        f"the container {name} {what}",
        hint="see: slipway container list, lxc-ls --fancy",
        code=ErrorCode.NOT_FOUND,
    )


def read_disk(container: str, disk: ContainerDisk) -> DiskState:
    """Read the state of a container's disk."""
    name, storage = disk.name_for(container), disk.storage
    volumes, exists = ContainerVolumes(storage), has_disk(name, storage)
    return DiskState(
        disk=disk,
        name=name,
        volumes=volumes,
        snapshots=list_snapshots(name, storage),
        exists=exists,
        identity=read_disk_id(name, storage) if exists else "",
        aside=volumes[name].has_replaced(),
        is_open=disk.is_mounted_by_hook and volumes[name].path.is_mount(),
    )


def list_disks(seen: ContainerState) -> tuple[DiskState, ...]:
    """Return all disks of a container, beginning with the root disk."""
    return seen.list_disks(read_container_volumes(seen.record.storage))


def read_configuration(name: str) -> str:
    """Return the container's LXC configuration; empty if its creation was interrupted."""
    path = container_dir(name) / CONFIG_FILE
    return path.read_text() if path.exists() else ""


def read_state(name: str, copy: Path | None = None) -> str:
    """Return the container's LXC state, such as RUNNING, STOPPED or FROZEN."""
    return run(make_state_query(name, copy)).stdout.strip()


def list_states_and_addresses() -> dict[str, tuple[str, tuple[str, ...]]]:
    """Return the LXC state and IP addresses of all active containers, with a single command."""
    output = run(["lxc-ls", "--active", "--fancy", "--fancy-format", "NAME,STATE,IPV4,IPV6"]).stdout
    rows = (line.replace(",", " ").split() for line in output.splitlines()[1:])
    return {row[0]: (row[1], tuple(word for word in row[2:] if word != "-")) for row in rows}


def check_name_unused(name: str) -> None:
    """Raise ContainerError if the name is in use."""
    if is_name_used(name):
        raise ContainerError(
            f"a container named {name} already exists",
            hint=f"choose another name, or run: slipway container delete {name}",
            code=ErrorCode.CONFLICT,
            field="name",
        )


def is_name_used(name: str) -> bool:
    """Return whether a container, even an incomplete one, has this name."""
    folder = container_dir(name)
    return folder.exists() and any(folder.iterdir())


def list_bridges() -> list[str]:
    """Return the names of this node's Linux and Open vSwitch bridges."""
    linux = (path.parent.name for path in SYSFS_NET_DIR.glob("*/bridge"))
    return sorted({*linux, *ovs.list_bridges()})


def is_vlan_aware(bridge: str) -> bool:
    """Return whether a bridge of this node can put its ports into VLANs."""
    filtering = SYSFS_NET_DIR / bridge / "bridge/vlan_filtering"
    if filtering.exists():
        return filtering.read_text().strip() == "1"
    return bridge in ovs.list_bridges()


def check_bridge(bridge: str) -> None:
    """Raise ContainerError unless this node has a bridge of this name."""
    bridges = list_bridges()
    if bridge not in bridges:
        raise ContainerError(
            f"{bridge} is not a bridge of this node",
            hint=f"available bridges: {', '.join(bridges) or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )


def choose_storage(config: NodeConfig, pool: str | None) -> ContainerStorage:
    """Return a data pool or configured storage, or else the node's own. Raises SlipwayError."""
    if pool in config.data_pools:
        return config.data_pools[pool]
    configured = registry.load() if pool else {}
    if pool is None or (pool not in configured and pool in (LOCAL_STORAGE, ZFS_POOL)):
        return _describe_own_storage(config.storage)
    if pool not in configured:
        raise ContainerError(
            f"there is no pool {pool}",
            hint=f"available pools: {', '.join((*config.data_pools, *configured)) or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )
    if (chosen := describe_storage(pool, configured[pool])) is None:
        raise ContainerError(
            f"the storage {pool} cannot hold container disks: the node does not mount a storage "
            f"of the type {configured[pool].kind}, and cannot create block devices on it",
            hint="Use NFS, SMB, RBD, LVM, ZFS or a directory.",
        )
    if isinstance(chosen, ImageStorage):
        check_mounted(chosen)
    return chosen


def describe_storage(name: str, storage: Storage) -> ContainerStorage | None:
    """Return a configured storage as disks record it, or None if it cannot hold them. Pure."""
    match storage:
        case Zfs():
            return storage
        case ThinPool():
            return LvmThin(volume_group=storage.volume_group, thin_pool=storage.thin_pool)
        case Lvm():
            return LvmThin(volume_group=storage.volume_group)
        case Drbd():
            return MirrorStorage(name=name, volume_group=storage.volume_group)
        case Rbd():
            return RbdStorage(name=name, pool=storage.pool)
    if (folder := storage.folder(name)) is None:
        return None
    return ImageStorage(name=name, path=folder, shared=isinstance(storage, RemoteStorage))


def find_storage_name(config: NodeConfig, storage: ContainerStorage) -> str:
    """Return the name by which `choose_storage` knows a disk's storage, or "" if it has none."""
    if isinstance(storage, NamedStorage):
        return storage.name
    if storage == config.storage:
        return ZFS_POOL if isinstance(storage, Zfs) else LOCAL_STORAGE
    configured = {name: describe_storage(name, each) for name, each in registry.load().items()}
    named = (*config.data_pools.items(), *configured.items())
    return next((name for name, each in named if each == storage), "")


def _describe_own_storage(storage: LvmThin | Zfs | Directory) -> ContainerStorage:
    """An adopted node may keep its guests on a file system that has no subvolumes."""
    if isinstance(storage, Directory) and storage.path.is_dir():
        device = storage.path.stat().st_dev
        pattern = rf"^\d+ \d+ {os.major(device)}:{os.minor(device)} .* - (ext4|xfs) "
        if re.search(pattern, MOUNT_TABLE.read_text(errors="replace"), re.MULTILINE):
            return ImageStorage(name=LOCAL_STORAGE, path=storage.path, shared=False)
    return storage


def is_configured(config: NodeConfig, storage: ContainerStorage) -> bool:
    """Return whether this node can put disks on a storage that a backup or a member names."""
    for pool in (None, *config.data_pools, *registry.load()):
        with suppress(ContainerError):
            if choose_storage(config, pool) == storage:
                return True
    return False


def is_available(storage: ImageStorage) -> bool:
    """Return whether the storage's files are accessible."""
    return is_mounted(storage.name) if storage.path.parent == MOUNTS else storage.path.is_dir()


def check_mounted(storage: ImageStorage) -> None:
    """Raise ContainerError if a storage only seems empty, because it is not mounted."""
    if not is_available(storage):
        raise ContainerError(
            f"the storage {storage} is not mounted",
            hint="See: slipway storage list",
            code=ErrorCode.UNAVAILABLE,
        )


def read_container_volumes(storage: ContainerStorage) -> ContainerVolumes:
    """Return the volumes of a storage, after checking whether btrfs quotas are enabled."""
    quota = False
    if isinstance(storage, Directory):
        quota = run(["btrfs", "qgroup", "show", storage.path], check=False).status == 0
    return ContainerVolumes(storage, quota=quota)


def list_snapshots(name: str, storage: ContainerStorage) -> tuple[str, ...]:
    """Return the names of the container's snapshots, oldest first."""
    return ContainerVolumes(storage)[name].list_snapshots()


def group_snapshots_by_container(storage: ContainerStorage) -> dict[str, list[str]]:
    """Return the snapshots of all containers on a storage, oldest first, with a single query."""
    snapshots: dict[str, list[str]] = {}
    for name, label in ContainerVolumes(storage)["any"].list_storage_snapshots():
        snapshots.setdefault(name, []).append(label)
    return snapshots


def has_disk(name: str, storage: ContainerStorage) -> bool:
    """Return whether the container's disk exists."""
    if isinstance(storage, ImageStorage):
        check_mounted(storage)
    return ContainerVolumes(storage)[name].exists()


def list_nested_subvolumes(name: str, storage: ContainerStorage) -> tuple[str, ...]:
    """Return the btrfs subvolumes inside a container's disk, which backups and clones lack."""
    volume = ContainerVolumes(storage)[name]
    return volume.list_nested() if isinstance(volume, BtrfsFileSystem) else ()


def read_disk_id(name: str, storage: ContainerStorage) -> str:
    """Return the unique id of the container's disk."""
    return ContainerVolumes(storage)[name].read_identity()


def generate_mac() -> str:
    """Return a random MAC address."""
    return ":".join([MAC_PREFIX, *(f"{byte:02x}" for byte in secrets.token_bytes(3))])


def list_name_servers() -> tuple[str, ...]:
    """Return the node's DNS servers, except loopback addresses, which a container cannot reach."""
    lines = RESOLV_CONF.read_text().splitlines() if RESOLV_CONF.exists() else []
    words = [line.split() for line in lines]
    servers = [word[1] for word in words if len(word) > 1 and word[0] == "nameserver"]
    return tuple(server for server in servers if not server.startswith(("127.", "::1")))


def read_metadata(folder: Path) -> ContainerMetadata:
    """Read the metadata in the directory of a container or its backup. Raises SlipwayError."""
    path = folder / METADATA_FILE
    try:
        data = _OBJECT.validate_json(read_bounded(path, MAX_RECORD_BYTES))
        return ContainerMetadata.model_validate(schema_version.strip_schema_version(data, path))
    except ValidationError as error:
        raise ContainerError(
            f"the container's record is damaged: {error}", where=str(path), code=ErrorCode.FAILED
        ) from (error)
