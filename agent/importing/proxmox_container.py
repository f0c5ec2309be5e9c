"""Describes a container from its configuration on Proxmox VE. Pure."""

from __future__ import annotations

import re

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
from agent.importing.proxmox_config import DECIMAL, parse_config, read_nic, take_size
from agent.importing.settings import Settings

MAX_MOUNT_POINTS = 256
GIB = 1 << 30
# The default size of a container's disk on Proxmox VE.
DEFAULT_DISK_BYTES = 4 * GIB
# Proxmox VE has written these settings into the container's own files, which are kept.
IN_GUEST_FILES = "ostype|nameserver|searchdomain|timezone"
ADDRESS_OPTIONS = "ip|ip6|gw|gw6|type"


def describe_container(config: bytes, data_bytes: int) -> ForeignContainer:
    """Return the container; `data_bytes` is the space that its files need. Raises SourceError."""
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
    _read_disks(settings, container, data_bytes)
    container.nics = [
        _read_nic(settings, key) for _, key in settings.list_numbered("net", MAX_NICS)
    ]
    if not settings.take_flag("unprivileged"):
        container.warnings.append(
            "The container was privileged, and becomes unprivileged: it cannot create device "
            "nodes or mount network file systems."
        )
    settings.take_match("swap", "0")
    settings.ignore(IN_GUEST_FILES)
    container.left_out += settings.list_left_out()
    return container


def _read_disks(settings: Settings, container: ForeignContainer, data_bytes: int) -> None:
    root = settings.take_options("rootfs", "volume")
    root.take("volume")
    total = take_size(root)
    for _, key in settings.list_numbered("mp", MAX_MOUNT_POINTS):
        options = settings.take_options(key, "volume")
        # vzdump never saves directories or devices of the host.
        if options.take_flag("backup") and not options.take("volume").startswith("/"):
            total += take_size(options)
            container.warnings.append(f"The files of {key} become a part of the root disk.")
        else:
            container.left_out.append(f"{key} (its files are not in the backup)")
        options.ignore()
    # The source may have compressed its files, and a file system has overhead of its own.
    needed = -(-data_bytes * 9 // 8 // GIB) * GIB
    container.disk_bytes = max(total or DEFAULT_DISK_BYTES, needed)
    if container.disk_bytes > MAX_DISK_BYTES:
        raise SourceError(f"the disk is larger than {MAX_DISK_BYTES >> 40} TiB")


def _read_nic(settings: Settings, key: str) -> Nic:
    options = settings.take_options(key)
    nic = read_nic(key, options, options.take("hwaddr"))
    nic.interface = options.take_match("name", r"[A-Za-z][A-Za-z0-9_.-]{0,14}")
    options.ignore(ADDRESS_OPTIONS)
    return nic
