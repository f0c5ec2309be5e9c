"""Measures the room that a VM's local disks need on the target of its migration."""

from __future__ import annotations

import json
from functools import partial
from pathlib import Path

from agent.core.process import run
from agent.guest_model.disk_locations import VmDisk, list_vm_disks
from agent.guests.vm.migration.plan import MigratingGuest
from agent.ha.query import read_storage_kinds
from agent.ha.replication.room import list_replica_needs
from agent.ha.transfers.room import Need, find_dataset_storage, measure_dataset_data
from agent.node import hypervisor
from agent.node.hypervisor import Volume
from agent.ownership.keys import parse_guest_key


def list_needs(moving: MigratingGuest, node: str) -> list[Need]:
    """Return what a migration to `node` copies. Raises SlipwayError."""
    if not moving.runs and node in moving.keeps:
        return list_replica_needs((x.dataset for x in moving.disks if x.dataset), node)
    return list_copy_needs(moving)


def list_copy_needs(moving: MigratingGuest) -> list[Need]:
    """Return what full copies of the local disks need. Raises SlipwayError.

    A live migration also rewrites a replica in full, whose snapshots keep the old data.
    """
    needs = []
    for disk in _list_local_disks(moving):
        if disk.dataset:
            measure = partial(measure_dataset_data, disk.dataset)
            needs.append(Need(find_dataset_storage(disk.dataset), measure, is_compressed=True))
        elif volume := moving.volumes.get(disk.target):
            needs.append(Need(volume.pool, partial(_measure, volume, moving.runs), volume.size))
    return needs


def _list_local_disks(moving: MigratingGuest) -> list[VmDisk]:
    disks = moving.disks
    if moving.resource and moving.resource.local:
        xml = hypervisor.read_definition(parse_guest_key(moving.key)[1])
        disks = tuple(list_vm_disks(xml, read_storage_kinds())) if xml else ()
    return [disk for disk in disks if disk.disk and not disk.shared]


def _measure(volume: Volume, runs: bool) -> int:
    path = Path(hypervisor.find_volume_path(volume.pool, volume.name))
    return measure_file(path, volume.format, is_live=runs) if path.is_file() else volume.size


def measure_file(path: Path, form: str, *, is_live: bool) -> int:
    """Return the bytes that a copy of an image takes. Raises SlipwayError, OSError.

    A live migration copies what the guest sees, which includes a linked clone's base.
    """
    if not is_live:
        return min(path.stat().st_blocks * 512, path.stat().st_size)
    # A raw target would be measured with its holes.
    formats = ("-f", form or "raw", "-O", "qcow2")
    output = run(["qemu-img", "measure", "--force-share", "--output=json", *formats, path]).stdout
    return int(json.loads(output)["required"])
