"""Queries the node's containers, and the storage and network that it offers them."""

from __future__ import annotations

import json
import re
import secrets
from collections.abc import Sequence
from pathlib import Path
from typing import assert_never

from pydantic import TypeAdapter, ValidationError

from agent.core import schema_version
from agent.core.bounded import read_bounded
from agent.core.errors import ErrorCode
from agent.core.process import run
from agent.guests.containers.model import (
    CLONE_SNAPSHOT_PREFIX,
    CONFIG_FILE,
    LXC_DIR,
    SYNC_SNAPSHOT_PREFIX,
    ContainerError,
    ContainerMetadata,
    container_dir,
)
from agent.guests.containers.plan import INCOMPLETE, METADATA_FILE, ContainerState
from agent.guests.containers.volumes import VolumeBackend, make_volume_backend
from agent.node.config import NodeConfig
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs

SYSFS_NET_DIR = Path("/sys/class/net")
RESOLV_CONF = Path("/etc/resolv.conf")
MAX_RECORD_BYTES = 1 << 20
_OBJECT = TypeAdapter(dict[str, object])
# LXC's own tools use this prefix for MAC addresses.
MAC_PREFIX = "00:16:3e"
INTERNAL_SNAPSHOTS = (CLONE_SNAPSHOT_PREFIX, SYNC_SNAPSHOT_PREFIX)


def list_containers() -> tuple[str, ...]:
    """Return the names of the containers that Slipway created on this node."""
    return tuple(sorted(path.parent.name for path in LXC_DIR.glob(f"*/{METADATA_FILE}")))


def read_container(name: str) -> ContainerState:
    """Read a container. Raises ContainerError if it is missing or Slipway did not create it."""
    folder = container_dir(name)
    if not (folder / METADATA_FILE).exists():
        what = "was not created by Slipway" if folder.exists() else "does not exist"
        raise ContainerError(
            f"the container {name} {what}",
            hint="see: slipway container list, lxc-ls --fancy",
            code=ErrorCode.NOT_FOUND,
        )
    record = read_metadata(folder)
    there = has_disk(name, record.storage)
    return ContainerState(
        name=name,
        record=record,
        configuration=read_configuration(name),
        state=read_state(name) if (folder / CONFIG_FILE).exists() else INCOMPLETE,
        snapshots=list_snapshots(name, record.storage),
        has_disk=there,
        disk=read_disk_id(name, record.storage) if there else "",
        aside=has_disk(f"{name}+old", record.storage),
    )


def read_configuration(name: str) -> str:
    """Return the container's LXC configuration; empty if its creation was interrupted."""
    path = container_dir(name) / CONFIG_FILE
    return path.read_text() if path.exists() else ""


def read_state(name: str) -> str:
    """Return the container's LXC state, such as RUNNING, STOPPED or FROZEN."""
    return run(["lxc-info", "--name", name, "--state", "--no-humanize"]).stdout.strip()


def list_states_and_addresses() -> dict[str, tuple[str, tuple[str, ...]]]:
    """Return the LXC state and IP addresses of all containers, with a single command."""
    output = run(["lxc-ls", "--fancy", "--fancy-format", "NAME,STATE,IPV4,IPV6"]).stdout
    rows = (line.replace(",", " ").split() for line in output.splitlines()[1:])
    return {row[0]: (row[1], tuple(word for word in row[2:] if word != "-")) for row in rows}


def check_name_unused(name: str) -> None:
    """Raise ContainerError if the name is in use."""
    if is_name_used(name):
        raise ContainerError(
            f"a container named {name} already exists",
            hint=f"choose another name, or run: slipway container remove {name}",
            code=ErrorCode.CONFLICT,
        )


def is_name_used(name: str) -> bool:
    """Return whether a container, even an incomplete one, has this name."""
    folder = container_dir(name)
    return folder.exists() and any(folder.iterdir())


def list_bridges() -> list[str]:
    """Return the names of this node's bridges."""
    return sorted(path.parent.name for path in SYSFS_NET_DIR.glob("*/bridge"))


def check_bridge(bridge: str) -> None:
    """Raise ContainerError unless this node has a bridge of this name."""
    bridges = list_bridges()
    if bridge not in bridges:
        raise ContainerError(
            f"{bridge} is not a bridge of this node",
            hint=f"available bridges: {', '.join(bridges) or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )


def choose_storage(config: NodeConfig, pool: str | None) -> GuestStorage:
    """Return the named data pool, or else the node's guest storage. Raises ContainerError."""
    if pool is None:
        return config.storage
    if pool not in config.data_pools:
        raise ContainerError(
            f"there is no pool {pool}",
            hint=f"available pools: {', '.join(config.data_pools) or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )
    return config.data_pools[pool]


def read_volume_backend(storage: GuestStorage) -> VolumeBackend:
    """Return the backend for a storage, after checking whether btrfs quotas are enabled."""
    quota = False
    if isinstance(storage, Directory):
        quota = run(["btrfs", "qgroup", "show", storage.path], check=False).status == 0
    return make_volume_backend(storage, quota=quota)


def list_snapshots(name: str, storage: GuestStorage) -> tuple[str, ...]:
    """Return the names of the container's snapshots, oldest first."""
    match storage:
        case LvmThin(volume_group=group):
            return _strip_prefix(f"container-{name}.", _lvm_names(group))
        case Zfs(dataset=dataset):
            labels = _strip_prefix(
                f"{dataset}/container-{name}@", _zfs_snapshots(f"{dataset}/container-{name}", 1)
            )
            return tuple(label for label in labels if not label.startswith(INTERNAL_SNAPSHOTS))
        case Directory(path=path):
            return _strip_prefix(f"container-{name}.", _btrfs_snapshots(path, name))
        case _:
            assert_never(storage)


def group_snapshots_by_container(storage: GuestStorage) -> dict[str, list[str]]:
    """Return the snapshots of all containers on a storage, oldest first, with a single query."""
    match storage:
        case LvmThin(volume_group=group):
            found = [x.partition(".") for x in _strip_prefix("container-", _lvm_names(group))]
        case Zfs(dataset=dataset):
            names = _strip_prefix(f"{dataset}/container-", _zfs_snapshots(dataset, 2))
            found = [x.partition("@") for x in names]
        case Directory(path=path):
            names = _strip_prefix("container-", _btrfs_snapshots(path, "*"))
            found = [x.partition(".") for x in names]
        case _:
            assert_never(storage)
    snapshots: dict[str, list[str]] = {}
    for name, _, label in found:
        if label and not label.startswith(INTERNAL_SNAPSHOTS):
            snapshots.setdefault(name, []).append(label)
    return snapshots


def has_disk(name: str, storage: GuestStorage) -> bool:
    """Return whether the container's disk exists."""
    match storage:
        case LvmThin(volume_group=group):
            return f"container-{name}" in _lvm_names(group)
        case Zfs(dataset=dataset):
            found = run(["zfs", "list", f"{dataset}/container-{name}"], check=False)
            return found.status == 0
        case Directory(path=path):
            return (path / f"container-{name}").exists()
        case _:
            assert_never(storage)


def list_nested_subvolumes(name: str, storage: GuestStorage) -> tuple[str, ...]:
    """Return the btrfs subvolumes inside a container's disk. A snapshot has them only as empty
    directories, so backups and clones lack their files.
    """
    if not isinstance(storage, Directory):
        return ()
    root = make_volume_backend(storage).path(name)
    lines = run(["btrfs", "subvolume", "list", "-o", root], check=False).stdout.splitlines()
    return tuple(f"/{path}" for line in lines if (path := line.partition(f"{root.name}/")[2]))


def read_disk_id(name: str, storage: GuestStorage) -> str:
    """Return the unique id of the container's disk."""
    output = " ".join(run(make_volume_backend(storage).question(name)).stdout.split())
    # Most of the output of btrfs changes with each write. Only the name and UUID are stable.
    own = re.search(r"Name: \S+ UUID: \S+", output)
    return own[0] if own else output


def generate_mac() -> str:
    """Return a random MAC address."""
    return ":".join([MAC_PREFIX, *(f"{byte:02x}" for byte in secrets.token_bytes(3))])


def list_name_servers() -> tuple[str, ...]:
    """Return the node's DNS servers, except loopback addresses, which a container cannot reach."""
    words = [line.split() for line in RESOLV_CONF.read_text().splitlines()]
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


def _strip_prefix(prefix: str, found: Sequence[str]) -> tuple[str, ...]:
    return tuple(each.removeprefix(prefix) for each in found if each.startswith(prefix))


def _lvm_names(group: str) -> list[str]:
    options = ["--reportformat", "json", "--options", "lv_name", "--sort", "lv_time"]
    report = json.loads(run(["lvs", *options, group]).stdout)
    return [str(row["lv_name"]) for row in report["report"][0]["lv"]]


def _zfs_snapshots(dataset: str, depth: int) -> list[str]:
    options = ["-H", "-t", "snapshot", "-o", "name", "-s", "createtxg", "-d", str(depth)]
    return run(["zfs", "list", *options, dataset], check=False).stdout.split()


def _btrfs_snapshots(folder: Path, pattern: str) -> list[str]:
    paths = sorted(folder.glob(f"container-{pattern}.*"), key=lambda each: each.stat().st_ctime)
    return [each.name for each in paths]
