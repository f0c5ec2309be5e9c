"""Puts an OSD's database on a partition of a faster disk, which several OSDs can share."""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import Any

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.sizes import format_bytes
from agent.node import ceph as node_ceph
from agent.node.disk import query as disk_query
from agent.node.disk.devices import wait_for_devices
from agent.storage.ceph import osds
from agent.storage.new_partitions import list_arrays_on
from agent.storage.partitions import PARTITIONS
from agent.storage.users import load_users

PARTITION_TYPE, PARTITION_NAME = "30cd0809-c2b2-499c-8879-2d6b78529876", "slipway-ceph-db"
# Ceph's manual recommends 1 to 2 % of the data disk for RBD.
SHARE = 0.02
MIN_BYTES = node_ceph.GIB


@dataclass(frozen=True)
class NewDatabase:
    """A partition that fits on its disk. `number` is 1 for a blank disk."""

    disk: str
    diskseq: str
    number: int
    size_bytes: int

    def describe(self) -> str:
        """Say what happens to the disk."""
        return f"its database gets {format_bytes(self.size_bytes)} on {self.disk}"


def _read_partitions(disk: str) -> list[dict[str, Any]]:
    done = run(["sfdisk", "--json", disk], check=False)
    return [] if done.status else json.loads(done.stdout)["partitiontable"].get("partitions", [])


def list_databases(disk: str) -> set[str]:
    """Return the UUIDs of the disk's partitions for databases."""
    return {
        x["uuid"].lower() for x in _read_partitions(disk) if x["type"].lower() == PARTITION_TYPE
    }


def check_new_database(name: str, size_bytes: int | None, data_bytes: int) -> NewDatabase:
    """Raise SlipwayError unless the disk has room, and is blank or holds only other databases."""
    path = disk_query.disk_path(name)
    diskseq, disk = disk_query.read_kernel_diskseq(path), disk_query.read_disk(path)
    size = (size_bytes or max(int(data_bytes * SHARE), MIN_BYTES)) // node_ceph.MIB * node_ceph.MIB
    found = _read_partitions(path)
    arrays = list_arrays_on(path)
    is_shared = found and all(each["type"].lower() == PARTITION_TYPE for each in found)
    if not is_shared and (uses := (*disk.contents, *disk.used_by, *arrays)):
        message = f"a disk for databases must hold nothing else: {', '.join(uses)}"
        raise SlipwayError(message, where=path, code=ErrorCode.CONFLICT)
    load_users().check_unused(path)
    end = max((each["start"] + each["size"] for each in found), default=0)
    if (free := (disk.sectors - end) * disk.sector_bytes - 2 * node_ceph.MIB) < size:
        message = (
            f"the database needs {format_bytes(size)}, and {format_bytes(max(free, 0))} are free"
        )
        raise SlipwayError(message, where=path, code=ErrorCode.CONFLICT)
    return NewDatabase(path, diskseq, len(found) + 1, size)


def create_partition(new: NewDatabase, osd_uuid: str) -> None:
    """Add the partition, while the other OSDs keep using theirs. Raises SlipwayError."""
    if check_new_database(new.disk, new.size_bytes, 0) != new:
        raise SlipwayError("the disk has changed since it was checked", where=new.disk)
    uuid = osds.derive_database_uuid(osd_uuid)
    entry = f"size={new.size_bytes >> 20}MiB, type={PARTITION_TYPE}, name={PARTITION_NAME}"
    mode = "--append" if new.number > 1 else "--label=gpt"
    options = (mode, "--no-reread", "--no-tell-kernel", "--wipe-partitions=always")
    run(["sfdisk", *options, new.disk], input=f"{entry}, uuid={uuid}\n")
    run(["partx", "--update", new.disk])
    wait_for_devices([str(PARTITIONS / uuid)])
