"""Gives a disk of this node to Ceph, and has a disk of any node drained and removed."""

from __future__ import annotations

import json
import math
import operator
import re
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from uuid import UUID

from agent.core.cancellation import uninterruptible
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.host import read_ram_bytes
from agent.core.process import run
from agent.core.progress import report_note, report_output, warn
from agent.core.wait import poll_until
from agent.node import ceph as node_ceph
from agent.node import ceph_packages
from agent.node.disk import query as disk_query
from agent.node.disk.execute import write_single_partition
from agent.node.disk.model import Disk
from agent.storage.ceph import client, databases, node_files, osds, plan, query, sync
from agent.storage.ceph.availability import explain_unsafe_loss, read_status
from agent.storage.ceph.coordination import update_ceph_record
from agent.storage.ceph.model import STATUS_HINT, CephCluster, CephStatus, Osd
from agent.storage.drbd.state import list_mirrors_on
from agent.storage.new_partitions import explain_change, list_arrays_on
from agent.storage.users import load_users

START_SECONDS = 600.0
ADMISSION_SECONDS = 180.0
POLL_SECONDS = 3.0


@dataclass(frozen=True)
class NewDisk:
    """A disk that has passed the checks. `kept` is its UUID if it holds an OSD of this cluster."""

    disk: Disk
    diskseq: str
    kept: str = ""
    database: databases.NewDatabase | None = None

    def describe(self) -> str:
        """Say what happens to it."""
        if self.kept:
            return f"start the OSD on {self.disk.path} with the data that it has"
        database = f"; {self.database.describe()}" if self.database else ""
        return f"erase {self.disk.path}, and create an OSD on it{database}"


def read_partition_uuid(disk: str) -> str:
    """Return the UUID of the disk's partition for Ceph; empty if it has none."""
    if not Path(disk).is_block_device():
        return ""
    done = run(["sfdisk", "--json", disk], check=False)
    table = {} if done.status else json.loads(done.stdout)["partitiontable"]
    found = (
        x for x in table.get("partitions", ()) if x["type"].lower() == node_ceph.PARTITION_TYPE
    )
    return next((each["uuid"].lower() for each in found), "")


def is_ceph_disk(disk: str) -> bool:
    """Return whether this node has given the disk to Ceph."""
    own = node_ceph.load().disks
    return bool(own) and read_partition_uuid(disk) in map(str, own)


def check_new_disk(
    name: str, *, wipe: bool, replaces: str = "", accept_data_loss: bool = False
) -> NewDisk:
    """Raise SlipwayError unless the disk can be added. `replaces` is the UUID of the old disk."""
    path = disk_query.disk_path(name)
    diskseq, disk = disk_query.read_kernel_diskseq(path), disk_query.read_disk(path)
    if users := (*disk.used_by, *list_arrays_on(path), *list_mirrors_on(path)):
        raise _refuse(path, f"the disk is in use: {', '.join(users)}")
    load_users().check_unused(path)
    _check_has_no_database(path)
    node_files.check_config_is_managed()
    uuid, own = read_partition_uuid(path), set(map(str, node_ceph.load().disks))
    if reason := node_ceph.check_memory(read_ram_bytes(), len(own - {uuid, replaces}) + 1):
        raise _refuse(path, reason)
    osd = next((x for x in read_known_disks() if x.uuid == uuid), None) if uuid else None
    if osd and (osd.is_up or uuid != replaces):
        if wipe or (osd.is_up and uuid not in own):
            hint = f"To keep its data, omit --wipe. Or first: slipway ceph remove-disk {osd.name}"
            raise _refuse(path, f"the disk is {osd.name} of this cluster", hint)
        return NewDisk(disk, diskseq, uuid)
    if osd and osd.has_run and not accept_data_loss and (reason := explain_unsafe_loss()):
        hint = (
            "Start all other disks first, or use another new disk. To erase it nevertheless, add "
            f"--accept-data-loss. {STATUS_HINT}"
        )
        raise _refuse(path, f"{osd.name} may have the last copy of some data: {reason}", hint)
    if uuid in own - {replaces} and not wipe:
        return NewDisk(disk, diskseq, uuid)
    if disk.sectors * disk.sector_bytes < node_ceph.MIN_DISK_BYTES:
        raise _refuse(path, f"Ceph needs a disk of {node_ceph.MIN_DISK_BYTES >> 30} GiB or more")
    if disk.contents and not wipe:
        what = f"the disk contains data: {', '.join(disk.contents)}"
        raise _refuse(path, what, "To erase it, add --wipe.")
    return NewDisk(disk, diskseq)


def _check_has_no_database(path: str) -> None:
    held = databases.list_databases(path)
    for osd in read_known_disks() if held else ():
        if osds.derive_database_uuid(osd.uuid) in held:
            hint = f"Run first: slipway ceph remove-disk {osd.name}"
            raise _refuse(path, f"the disk has the database of {osd.name}", hint)


def _refuse(path: str, reason: str, hint: str | None = None) -> SlipwayError:
    return SlipwayError(reason, where=path, hint=hint, code=ErrorCode.CONFLICT)


def wait_for_monitors() -> None:
    """Give a node that has just joined the time to get its keys, and to be admitted to Ceph."""
    if _is_unreachable(read_status()):
        report_note("waiting until this node reaches Ceph")
        poll_until(lambda x: not _is_unreachable(x), read_status, ADMISSION_SECONDS, POLL_SECONDS)


def _is_unreachable(status: CephStatus) -> bool:
    return status.state == "ready" and not status.monitors


def read_known_disks() -> tuple[Osd, ...]:
    """Return all OSDs. Raises TransientError if Ceph cannot be asked."""
    status = read_status()
    if _is_unreachable(status):
        raise TransientError(status.problems[0].what, hint=STATUS_HINT)
    return status.disks


def add_disk(new: NewDisk, settings: dict[str, object]) -> str:
    """Partition the disk, add it and `settings` to the node's file, and return its UUID."""
    ceph_packages.install()
    with sync.lock_node(), uninterruptible():
        report_output(new.describe())
        old = read_partition_uuid(new.disk.path)
        uuid = new.kept or _partition(new)
        if new.database:
            databases.create_partition(new.database, uuid)
        config = node_ceph.load()
        disks = (*(each for each in config.disks if str(each) != old), UUID(uuid))
        node_ceph.save(config.model_copy(update={**settings, "disks": disks}))
    return uuid


def _partition(new: NewDisk) -> str:
    disk = new.disk
    if reason := explain_change(disk, new.diskseq):
        raise _refuse(disk.path, reason)
    osds.forget_disks([read_partition_uuid(disk.path)])
    return write_single_partition(disk, node_ceph.PARTITION_TYPE, node_ceph.PARTITION_NAME)


def start_disk(uuid: str) -> None:
    """Wait until the disk takes data, if Ceph is set up. This also ends the disk's removal."""
    if query.read_members().cluster:
        update_ceph_record(lambda old: {"retiring": tuple(x for x in old.retiring if x != uuid)})
    sync.synchronize()
    if not (cluster := query.read_members().cluster) or not cluster.is_ready:
        report_note(f"the storage {node_ceph.STORAGE} appears when Ceph runs on enough nodes")
        return

    def find() -> Osd | None:
        return next((x for x in read_status().disks if x.uuid == uuid and x.is_up), None)

    if osd := poll_until(bool, find, START_SECONDS, POLL_SECONDS):
        with client.connect() as ceph:
            ceph.ask("osd in", ids=[str(osd.id)])
        # The manager learns the size a few seconds later.
        poll_until(lambda x: bool(x and x.size_bytes), find, START_SECONDS, POLL_SECONDS)
        report_output(f"{osd.name} runs")
        for each in read_status().problems:
            if each.name.startswith(("CLASS", "OSD_MEMORY")):
                warn(f"{each.what}. {each.todo}")
        return
    raise TransientError("the disk's OSD has not started", hint=STATUS_HINT)


def write_class(osd: Osd, device_class: str) -> None:
    """Change an OSD's device class. Raises SlipwayError."""
    with client.connect() as ceph:
        ceph.ask("osd crush rm-device-class", ids=[str(osd.id)])
        ceph.ask("osd crush set-device-class", ids=[str(osd.id)], **{"class": device_class})


def is_osd_name(name: str) -> bool:
    """Return whether the name is `osd.NUMBER`."""
    return bool(re.fullmatch(r"osd\.\d+", name))


def find_disk(name: str, known: Iterable[Osd]) -> Osd:
    """Find `osd.NUMBER`, a UUID, or a device of this node. Raises SlipwayError."""
    uuid = "" if is_osd_name(name) else read_partition_uuid(disk_query.disk_path(name))
    for osd in known:
        if name in (osd.name, osd.uuid) or uuid == osd.uuid:
            return osd
    raise SlipwayError(f"{name} is no disk of Ceph", hint=STATUS_HINT, code=ErrorCode.NOT_FOUND)


def check_data_fits_without(osd: Osd, status: CephStatus) -> None:
    """Raise SlipwayError unless the other disks of each of its pools can hold all copies."""
    groups = [pool.select_disks(status.disks) for pool in status.pools] or [list(status.disks)]
    for disks in groups:
        if any(each.id == osd.id for each in disks):
            plan.check_disk_removal(osd, disks, status.copies)


def remove_disk(name: str, *, dry_run: bool = False) -> Osd:
    """Have the members drain and remove a disk, and wait for that. Raises SlipwayError."""
    seen = query.read_members().require_cluster()
    osd = find_disk(name, read_known_disks())
    check_data_fits_without(osd, read_status())
    if dry_run:
        return osd

    def retire(old: CephCluster) -> dict[str, object]:
        if set(old.retiring) - set(seen.retiring):
            raise TransientError("another disk has just been removed", hint="Repeat the command.")
        return {"retiring": tuple(sorted({*old.retiring, osd.uuid}))}

    update_ceph_record(retire)
    report_note(f"draining {osd.name}; this continues if the command is interrupted")
    _wait_until_removed(osd)
    return osd


def _wait_until_removed(osd: Osd) -> None:
    reported = set[str]()

    def is_retiring() -> bool:
        status = read_status()
        notes = [each.what for each in status.problems if each.name.startswith("NODE/")]
        if percent := math.ceil(status.recovering_percent):
            notes.append(f"{percent} % of the copies remain to be moved")
        for note in notes:
            if note not in reported:
                reported.add(note)
                report_note(note)
        return osd.uuid in query.read_members().require_cluster().retiring

    poll_until(operator.not_, is_retiring, math.inf, POLL_SECONDS)
    if any(each.uuid == osd.uuid for each in read_known_disks()):
        raise SlipwayError(f"{osd.name} has been added again", code=ErrorCode.CONFLICT)
    report_output(f"{osd.name} is removed")
