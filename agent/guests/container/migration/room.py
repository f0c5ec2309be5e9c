"""Measures the room that a container's local disks need on the target of its migration."""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterable
from functools import partial

from agent.core.process import run
from agent.guest_model.lxc.model import ContainerMetadata
from agent.guest_model.lxc.state import DiskState
from agent.ha.transfers.room import Need, measure_dataset_data
from agent.node.storage import Directory, Zfs


def list_needs(copied: Iterable[DiskState], there: ContainerMetadata) -> list[Need]:
    """Return what copies of these disks need. `there` has their storages on the target."""
    storages = {disk.id: disk.storage for disk in there.disks}
    return [
        Need(
            storages[each.disk.id],
            partial(measure_files, each),
            each.disk.size_bytes,
            is_compressed=isinstance(each.disk.storage, Zfs),
        )
        for each in copied
    ]


def measure_files(disk: DiskState) -> int:
    """Return the bytes of a local disk's files, without opening it. Raises SlipwayError."""
    if isinstance(disk.disk.storage, Zfs):
        return measure_dataset_data(disk.volume.location)
    if isinstance(disk.disk.storage, Directory):
        # A btrfs subvolume reports the usage of its whole file system. Files may vanish meanwhile.
        argv = ("du", "--summarize", "--one-file-system", "--block-size=1", disk.path)
        return int(run(argv, check=False).stdout.split()[0])
    if disk.is_open:
        return shutil.disk_usage(disk.path).used
    output = run(["dumpe2fs", "-h", disk.volume.location]).stdout
    values = {key: int(x) for key, x in re.findall(r"(?m)^([\w ]+): +([0-9]+)$", output)}
    used = values["Block count"] - values["Free blocks"] - values.get("Overhead clusters", 0)
    return max(used, 0) * values["Block size"]
