"""Read the partitions and signatures of whole disks."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.node.boot.partition import ESP_TYPE
from agent.node.disk.model import Disk, PartitionEntry
from agent.node.encryption.names import LABEL_PREFIX

COLUMNS = "NAME,TYPE,SIZE,LOG-SEC,PARTTYPE,UUID,LABEL,MOUNTPOINTS"


def disk_path(name: str) -> str:
    """Resolve "sdb", "/dev/sdb" or a link to the kernel's path; return an unknown name as it is."""
    path = Path("/dev") / name
    return str(path.resolve()) if path.exists() else name


def read_kernel_diskseq(path: str) -> str:
    """Return the disk's kernel sequence number, which a later disk with the same name never reuses;
    empty if it has none.
    """
    number = Path("/sys/block", Path(path).name, "diskseq")
    return number.read_text().strip() if number.exists() else ""


def read_disk(path: str) -> Disk:
    """Read a disk's size, partitions and users. Raises SlipwayError if it is not a whole disk."""
    if not Path(path).is_block_device():
        raise SlipwayError("there is no such disk", where=path, code=ErrorCode.NOT_FOUND)
    columns = ["--json", "--bytes", "--tree", "--paths", "--output", COLUMNS]
    node = json.loads(run(["lsblk", *columns, path]).stdout)["blockdevices"][0]
    return parse_disk(node, find_signatures([path, *(part["name"] for part in _partitions(node))]))


def find_signatures(devices: list[str]) -> tuple[str, ...]:
    """Describe the signatures that libblkid finds on the devices."""
    found = run(["wipefs", "--no-act", "--json", *devices]).stdout
    rows = json.loads(found)["signatures"] if found.strip() else []
    return tuple(dict.fromkeys(f"{row['type']} on {_device(row['device'])}" for row in rows))


def _device(name: str) -> str:
    return str(Path("/dev") / name)


def parse_disk(node: dict[str, Any], contents: tuple[str, ...]) -> Disk:
    """Convert an lsblk record to a Disk. Raises SlipwayError if it is not a whole disk."""
    if node["type"] != "disk":
        raise SlipwayError(
            f"is not a whole disk ({node['type']})", where=node["name"], code=ErrorCode.INVALID
        )
    partitions = _partitions(node)
    esp = next((part["uuid"] for part in partitions if part["parttype"] == ESP_TYPE), None)
    return Disk(
        path=node["name"],
        sectors=node["size"] // node["log-sec"],
        sector_bytes=node["log-sec"],
        partitions=tuple(part["name"] for part in partitions),
        contents=contents,
        used_by=tuple(_users(node)),
        esp=esp or "",
    )


def _partitions(node: dict[str, Any]) -> list[dict[str, Any]]:
    return [child for child in node.get("children", ()) if child["type"] == "part"]


def _users(node: dict[str, Any]) -> Iterator[str]:
    """Yield the mount points of the device, and the devices on it that are not partitions."""
    yield from (place for place in node["mountpoints"] if place)
    for child in node.get("children", ()):
        if child["type"] != "part" and not _is_opened_by_node(node, child):
            yield child["name"]
        yield from _users(child)


def _is_opened_by_node(partition: dict[str, Any], child: dict[str, Any]) -> bool:
    """The node opens each of its containers, also one that no pool uses any more."""
    return child["type"] == "crypt" and (partition.get("label") or "").startswith(LABEL_PREFIX)


def read_partition_number(device: str) -> int:
    """Return the number of a partition, or of the one below an open container."""
    columns = ["--json", "--list", "--inverse", "--output", "NAME,TYPE"]
    rows = json.loads(run(["lsblk", *columns, device]).stdout)["blockdevices"]
    for row in rows:
        if row["type"] == "part":
            return int(Path("/sys/class/block", row["name"], "partition").read_text())
    raise SlipwayError("the member is not on a partition, so no table can be copied", where=device)


def read_partition_table(disk: str) -> tuple[PartitionEntry, ...]:
    """Read the disk's partition table. Raises CommandFailed if it has none."""
    table = json.loads(run(["sfdisk", "--json", disk]).stdout)["partitiontable"]
    return tuple(
        PartitionEntry(
            number=int(row["node"].removeprefix(disk).removeprefix("p")),
            start=row["start"],
            size=row["size"],
            type=row["type"].lower(),
            name=row.get("name", ""),
        )
        for row in table["partitions"]
    )
