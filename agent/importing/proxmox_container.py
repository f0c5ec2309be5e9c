"""Describes a container from its configuration on Proxmox VE. Pure."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Container, Mapping
from contextlib import suppress

from agent.core.sizes import DECIMAL
from agent.guest_model.lxc.model import MAX_VOLUMES, MIN_DISK_BYTES, check_mount_path
from agent.guests.images.formats import MAX_DISK_BYTES
from agent.importing.model import (
    MAX_CORES,
    MAX_MEMORY_MIB,
    MAX_NICS,
    ForeignContainer,
    Nic,
    SourceError,
    make_guest_name,
)
from agent.importing.proxmox_config import parse_config, read_nic, take_size
from agent.importing.settings import Settings

MAX_MOUNT_POINTS = 256
GIB = 1 << 30
# The default size of a container's disk on Proxmox VE.
DEFAULT_DISK_BYTES = 4 * GIB
# Proxmox VE has written these settings into the container's own files, which are kept.
IN_GUEST_FILES = "ostype|nameserver|searchdomain|timezone"
ADDRESS_OPTIONS = "ip|ip6|gw|gw6|type"


def describe_container(
    config: bytes, data_bytes: int, folder_bytes: Mapping[str, int] = {}
) -> ForeignContainer:
    """Return the container. Raises SourceError.

    `data_bytes` is the space that its files need, and `folder_bytes` the part for each mount point.
    """
    container = ForeignContainer()
    settings = parse_config(config, container)
    if settings.take("arch", "amd64") not in ("amd64", "i386"):
        raise SourceError("the container's architecture is not amd64")
    host = make_guest_name(settings.take("hostname")).lower().partition(".")[0]
    container.name = re.sub("[^a-z0-9]+", "-", host)[:63].strip("-")
    container.memory_mib = settings.take_number("memory", 512, 16, MAX_MEMORY_MIB)
    limits = (
        float(settings.take_match("cpulimit", DECIMAL) or 0),
        settings.take_number("cores", 0, 0, MAX_CORES),
    )
    container.cpu_limit = min((min(x, MAX_CORES) for x in limits if x >= 0.01), default=0)
    _read_disks(settings, container, data_bytes, folder_bytes)
    container.nics = [
        _read_nic(settings, key) for _, key in settings.list_numbered("net", MAX_NICS)
    ]
    is_privileged = not settings.take_flag("unprivileged")
    # Services that worked in a privileged container may need nesting in an unprivileged one.
    container.nesting = settings.take_options("features").take_flag("nesting", is_privileged)
    if is_privileged:
        container.warnings.append(
            "The container was privileged, and becomes unprivileged: it cannot create device "
            "nodes or mount network file systems."
        )
    container.swap_mib = settings.take_number("swap", 0, 0, MAX_MEMORY_MIB)
    settings.ignore(IN_GUEST_FILES)
    container.left_out += settings.list_left_out()
    return container


def _read_disks(
    settings: Settings,
    container: ForeignContainer,
    data_bytes: int,
    folder_bytes: Mapping[str, int],
) -> None:
    root = settings.take_options("rootfs", "volume")
    root.take("volume")
    total, sizes = take_size(root), dict[str, int]()
    for _, key in settings.list_numbered("mp", MAX_MOUNT_POINTS):
        options = settings.take_options(key, "volume")
        path, size = _parse_mount_path(options.take("mp")), take_size(options)
        # vzdump never saves directories or devices of the host.
        if not options.take_flag("backup") or options.take("volume").startswith("/"):
            container.left_out.append(f"{key} (its files are not in the backup)")
        elif path and path not in sizes and len(sizes) < MAX_VOLUMES:
            sizes[path] = size
        else:
            total += size
            container.warnings.append(f"The files of {key} become a part of the root disk.")
        options.ignore()
    needs = Counter[str]()
    for folder, size in folder_bytes.items():
        needs[find_holder(folder, sizes)] += size
    container.volumes = {x: _choose_size(size, needs[x]) for x, size in sizes.items()}
    container.disk_bytes = _choose_size(total, data_bytes - sum(needs[x] for x in sizes))


def _choose_size(stated: int, data_bytes: int) -> int:
    """The source may have compressed its files, and a file system has overhead of its own."""
    needed = -(-data_bytes * 9 // 8 // GIB) * GIB
    size = max(stated or DEFAULT_DISK_BYTES, needed, MIN_DISK_BYTES) // 512 * 512
    if size > MAX_DISK_BYTES:
        raise SourceError(f"the disk is larger than {MAX_DISK_BYTES >> 40} TiB")
    return size


def _parse_mount_path(text: str) -> str:
    with suppress(ValueError):
        return check_mount_path(f"/{text.lstrip('/')}")
    return ""


def list_mount_paths(config: bytes) -> set[str]:
    """Return the paths of the mount points that could become volumes. Raises SourceError."""
    settings = parse_config(config, ForeignContainer())
    keys = (key for _, key in settings.list_numbered("mp", MAX_MOUNT_POINTS))
    return {_parse_mount_path(settings.take_options(x, "volume").take("mp")) for x in keys} - {""}


def find_holder(path: str, mount_paths: Container[str]) -> str:
    """Return the innermost of the mount points that holds an absolute path; "" if none does."""
    while path and path not in mount_paths:
        path = path.rpartition("/")[0]
    return path


def _read_nic(settings: Settings, key: str) -> Nic:
    options = settings.take_options(key)
    nic = read_nic(key, options, options.take("hwaddr"))
    nic.interface = options.take_match("name", r"[A-Za-z][A-Za-z0-9_.-]{0,14}")
    options.ignore(ADDRESS_OPTIONS)
    return nic
