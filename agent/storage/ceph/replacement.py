"""Replaces a disk of Ceph: the new disk starts before the old one is drained."""

from __future__ import annotations

from dataclasses import dataclass

from agent.cluster.names import local_node_name
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import warn
from agent.node import ceph as node_ceph
from agent.node.disk import query as disk_query
from agent.node.disk.arrays import list_arrays
from agent.storage.ceph import disks, osds
from agent.storage.ceph.model import Osd
from agent.storage.partitions import PARTITIONS


@dataclass(frozen=True)
class CephReplacement:
    """The old disk's UUID, its OSD if Ceph knows it, and the new disk."""

    uuid: str
    osd: Osd | None
    new: disks.NewDisk

    def describe(self) -> tuple[str, ...]:
        """Return the steps."""
        removal = [f"drain {self.osd.name}, and remove it from Ceph"] if self.osd else []
        return self.new.describe(), *removal

    def run(self) -> None:
        """Replace the disk, and wait until the data has been copied. Raises SlipwayError."""
        if self.osd is None:
            osds.forget_disks([self.uuid])
        disks.start_disk(uuid := disks.add_disk(self.new, {}))
        known = {each.uuid: each for each in disks.read_known_disks()}
        if old := known.get(self.uuid):
            if (new := known.get(uuid)) and old.device_class not in ("", new.device_class):
                warn(f"{new.name} gets the class {old.device_class}, to take the old disk's data")
                disks.write_class(new, old.device_class)
            disks.remove_disk(self.uuid)
            # If the node has not set the disk up, it would wait for it forever.
            osds.forget_disks([self.uuid])


def plan_ceph_replacement(
    old: str, new: str, *, wipe: bool, accept_data_loss: bool = False
) -> CephReplacement | None:
    """Check both disks; None if the old one does not belong to Ceph. Raises SlipwayError."""
    if disks.is_osd_name(old):
        osd = disks.find_disk(old, disks.read_known_disks())
        if osd.node != local_node_name():
            raise SlipwayError(
                f"{old} is on {osd.node or 'no node'}",
                hint="Run the command on that node.",
                code=ErrorCode.INVALID,
            )
        uuid = osd.uuid
    elif not (uuid := _find_own_disk(old)):
        return None
    known = next((each for each in disks.read_known_disks() if each.uuid == uuid), None)
    checked = disks.check_new_disk(new, wipe=wipe, replaces=uuid, accept_data_loss=accept_data_loss)
    if checked.kept == uuid:
        raise SlipwayError("a running disk cannot replace itself", code=ErrorCode.INVALID)
    return CephReplacement(uuid, known, checked)


def _find_own_disk(name: str) -> str:
    own = [str(each) for each in node_ceph.load().disks]
    if name != "missing":
        path = disk_query.disk_path(name)
        return disks.read_partition_uuid(path) if disks.is_ceph_disk(path) else ""
    missing = [each for each in own if not (PARTITIONS / each).exists()]
    # A member of an array has no other name once it is gone, whereas an OSD has its number.
    if not missing or any(not x.disk for group in list_arrays() for x in group.members):
        return ""
    return missing[0]
