"""Keeps the node's accounts out of the containers' file systems.

A container chooses the modes of its files, so only a directory above them can protect them. The
container's root must be able to pass through that directory.
"""

from __future__ import annotations

import grp
import os
import stat
import struct
from contextlib import suppress
from pathlib import Path

from agent.guest_model.lxc.model import FIRST_ID, ID_COUNT, LXC_DIR
from agent.node import config
from agent.node.hypervisor import QEMU_USER
from agent.node.storage import Directory
from agent.storage import mounts
from agent.storage.data_pools import DATA_POOLS

SUBGID = Path("/etc/subgid")
ACL = "system.posix_acl_access"
# See linux/posix_acl_xattr.h. Nodes do not have setfacl.
ACL_VERSION, NO_ID = 2, 2**32 - 1
OWNER, OWN_GROUP, GROUP, MASK, OTHERS = 0x01, 0x04, 0x08, 0x10, 0x20


def close_container_files() -> None:
    """Close the directories with mounted disks and subvolumes. Raises OSError or SlipwayError."""
    others = stat.S_IXOTH if _has_other_id_range() else 0
    with suppress(FileNotFoundError):
        found = LXC_DIR.stat()
        if (found.st_gid, stat.S_IMODE(found.st_mode)) != (FIRST_ID, 0o710 | others):
            os.chown(LXC_DIR, -1, FIRST_ID)
            LXC_DIR.chmod(0o710 | others)
    for folder in _list_btrfs_pools():
        _close_pool(folder, others)


def _has_other_id_range() -> bool:
    """Whether a container's root may have another group. LXC needs its range in this file."""
    lines = SUBGID.read_text().split() if SUBGID.exists() else ()
    ranges = (line.split(":") for line in lines if line.startswith(("root:", "0:")))
    return any(int(first) != FIRST_ID and int(count) >= ID_COUNT for _, first, count in ranges)


def _list_btrfs_pools() -> list[Path]:
    """Other programs may use the directory of an adopted host."""
    if not config.PATH.exists() or config.is_adopted():
        return []
    own = config.load().storage
    folders = (*([own.path] if isinstance(own, Directory) else []), *DATA_POOLS.glob("*"))
    return [each for each in folders if each.is_dir() and mounts.find_mount(each)[2] == "btrfs"]


def _close_pool(folder: Path, others: int) -> None:
    """The disks of VMs are beside the subvolumes, so QEMU's group must pass through as well."""
    entries = (
        *((OWNER, 7, NO_ID), (OWN_GROUP, 1, NO_ID), (GROUP, 1, FIRST_ID)),
        *((MASK, 1, NO_ID), (OTHERS, others, NO_ID)),
    )
    acl = struct.pack("<I", ACL_VERSION) + b"".join(struct.pack("<HHI", *x) for x in entries)
    with suppress(KeyError):
        if folder.stat().st_gid != (qemu := grp.getgrnam(QEMU_USER).gr_gid):
            os.chown(folder, -1, qemu)
    if ACL not in os.listxattr(folder) or os.getxattr(folder, ACL) != acl:
        os.setxattr(folder, ACL, acl)
