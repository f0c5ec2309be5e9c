"""Finds this node's Ceph partitions. It does not need udev."""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path

from agent.ceph.model import PARTITION_TYPE
from agent.core.process import run

# These devices hold guests' disks, in which a guest may have Ceph partitions of its own.
GUEST_DEVICES = ("zd", "rbd", "nbd")
REMOTE_TRANSPORTS = ("iscsi", "fc", "fcoe")


@dataclass(frozen=True)
class Partition:
    """A Ceph partition. Its UUID is also that of its OSD."""

    path: str
    uuid: str


def list_partitions() -> tuple[Partition, ...]:
    """Return the Ceph partitions on this node's own disks. Raises CommandFailed."""
    found = []
    for disk in json.loads(run(["lsblk", "--json", "-o", "NAME,TRAN"]).stdout)["blockdevices"]:
        if disk["name"].startswith(GUEST_DEVICES) or disk["tran"] in REMOTE_TRANSPORTS:
            continue
        for child in disk.get("children", ()):
            path = f"/dev/{child['name']}"
            if not Path(path).is_block_device():
                continue
            lines = run(["blkid", "--probe", "--output=export", path], check=False).stdout
            tags = dict(line.partition("=")[::2] for line in lines.splitlines())
            if tags.get("PART_ENTRY_TYPE") == PARTITION_TYPE:
                found.append(Partition(path, tags["PART_ENTRY_UUID"]))
    return tuple(found)
