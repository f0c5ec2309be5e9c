"""Tracks which segments a running VM has changed since its last backup.

QEMU records the writes in a dirty bitmap in its RAM, and a file in /run has the stamps from when
that bitmap began. The bitmap has a unique name and ends with the QEMU process. So after a shutdown,
a crash, a migration or a rollback, the stamps have no bitmap, and everything is read.
"""

from __future__ import annotations

from array import array
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path
from typing import Any, Literal
from uuid import UUID

from pydantic import ValidationError

from agent.backup.transfer import segments
from agent.backup.transfer.layout import SEGMENT_BYTES, count_segments, group_into_runs
from agent.backup.transfer.segments import SegmentedDisk
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.model import Model
from agent.core.progress import warn
from agent.guest_model.disks import list_disks
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm
from agent.node.qemu_monitor import call_monitor, find_block_node
from agent.storage.volumes.nbd import Export, connect_to_export

STATE_DIR = Path("/run/slipway/backup-stamps")
BITMAP_PREFIX = "slipway-backup-"
# A bitmap misses writes that bypass QEMU, so each disk is read in full after three to five weeks.
MIN_DAYS, SPREAD_DAYS = 21, 15
DAY_NANOSECONDS = 86400 * 10**9


class DiskState(Model):
    """A disk's stamps, which are true for all segments that `bitmap` does not mark.

    Attributes:
        node: QEMU's block node that has the bitmap.
        read_in_full: The stamp of the last backup that gave every segment a new one.
        stamps: Runs of a stamp and the number of segments that have it.
    """

    node: str
    bitmap: str
    size: int
    read_in_full: int
    stamps: tuple[tuple[int, int], ...]

    def expand_stamps(self) -> array[int]:
        """Return the stamp of each segment."""
        return array("q", (stamp for stamp, length in self.stamps for _ in range(length)))


class _VmState(Model):
    schema_version: Literal[1] = 1
    disks: dict[str, DiskState] = {}


@dataclass(frozen=True)
class Tracking:
    """The change tracking during one backup of a VM.

    Attributes:
        stamp: The backup's time in nanoseconds.
        nodes: QEMU's description of the block node of each disk that has a new bitmap, by target.
    """

    vm: Vm
    stamp: int
    nodes: Mapping[str, Any]

    def stamp_disks(
        self, exports: Mapping[str, Export], frozen_nodes: Mapping[str, str], socket: Path
    ) -> dict[str, SegmentedDisk]:
        """Stamp the disks of a backup job, and store the stamps. Raises SlipwayError, OSError.

        `frozen_nodes` are the block nodes of the job's exports, by target.
        """
        before, after, disks = _read_state(self.vm), {}, {}
        for target, export in exports.items():
            old, node, read_in_full = before.get(target), self.nodes.get(target), self.stamp
            if old and node and self._is_valid(old, node, export.size):
                try:
                    changed = _read_bitmap(self.vm.name, old, frozen_nodes[target], socket)
                except SlipwayError as error:
                    self.warn_of_full_read(target, error)
                else:
                    stamps, read_in_full = old.expand_stamps(), old.read_in_full
                    disks[target] = segments.stamp_changed(export, stamps, changed, self.stamp)
            if target not in disks:
                disks[target] = segments.stamp_all(export, self.stamp)
            if node:
                runs = groupby(disks[target].stamps)
                after[target] = DiskState(
                    node=node["node-name"],
                    bitmap=self.bitmap,
                    size=export.size,
                    read_in_full=read_in_full,
                    stamps=tuple((stamp, sum(1 for _ in run)) for stamp, run in runs),
                )
        state = _VmState(disks=after).model_dump_json()
        write_atomically(_get_state_path(self.vm), state)
        self._delete_old_bitmaps()
        return disks

    @property
    def bitmap(self) -> str:
        """The name of the bitmaps that begin with this backup."""
        return f"{BITMAP_PREFIX}{self.stamp}"

    def warn_of_full_read(self, target: str, error: SlipwayError) -> None:
        """Report that a disk's changes are not known."""
        warn(f"{self.vm.name}: all of {target} is read, because change tracking failed: {error}")

    def _is_valid(self, old: DiskState, node: Any, size: int) -> bool:
        recording = {x.get("name") for x in node.get("dirty-bitmaps", ()) if x["recording"]}
        days = MIN_DAYS + UUID(self.vm.uuid).int % SPREAD_DAYS
        return (
            old.bitmap in recording
            and (old.node, old.size) == (node["node-name"], size)
            and sum(length for _, length in old.stamps) == count_segments(size)
            and 0 <= self.stamp - old.read_in_full < days * DAY_NANOSECONDS
        )

    def _delete_old_bitmaps(self) -> None:
        for node in self.nodes.values():
            for name in (each.get("name", "") for each in node.get("dirty-bitmaps", ())):
                if name.startswith(BITMAP_PREFIX):
                    place = {"node": node["node-name"], "name": name}
                    with suppress(SlipwayError):
                        call_monitor(self.vm.name, "block-dirty-bitmap-remove", place)


def start_tracking(vm: Vm, targets: list[str], stamp: int) -> Tracking:
    """Add a new bitmap to each disk that only this VM's QEMU writes to.

    Call this before the backup's instant. The old bitmap is read after it, so the two overlap, and
    no write is missed.
    """
    nodes: dict[str, Any] = {}
    tracking, luns = Tracking(vm, stamp, nodes), {x.name for x in vm.parts_of(DeviceKind.LUN)}
    for disk in list_disks(vm):
        if disk.target in targets and disk.is_own and disk.target not in luns:
            try:
                node = find_block_node(vm.name, disk.alias)
                new = {"node": node["node-name"], "name": tracking.bitmap}
                call_monitor(
                    vm.name, "block-dirty-bitmap-add", new | {"granularity": SEGMENT_BYTES}
                )
            except SlipwayError as error:
                tracking.warn_of_full_read(disk.target, error)
            else:
                nodes[disk.target] = node
    return tracking


def _read_bitmap(name: str, old: DiskState, frozen_node: str, socket: Path) -> segments.Runs:
    """Export a copy of the bitmap, which ends with the backup job, and return its segments."""
    copy, export = "changes", f"changes-{frozen_node}"
    add = {"node": frozen_node, "name": copy, "disabled": True, "granularity": SEGMENT_BYTES}
    call_monitor(name, "block-dirty-bitmap-add", add)
    merge = {"node": frozen_node, "target": copy}
    sources = [{"node": old.node, "name": old.bitmap}]
    call_monitor(name, "block-dirty-bitmap-merge", merge | {"bitmaps": sources})
    serve = {"type": "nbd", "id": export, "name": export, "node-name": frozen_node}
    call_monitor(name, "block-export-add", serve | {"bitmaps": [copy]})
    with connect_to_export(socket, export, copy) as changes:
        return group_into_runs(segments.cover_with_segments(changes.list_dirty()))


def _get_state_path(vm: Vm) -> Path:
    return STATE_DIR / f"{UUID(vm.uuid)}.json"


def _read_state(vm: Vm) -> dict[str, DiskState]:
    try:
        return _VmState.model_validate_json(_get_state_path(vm).read_bytes()).disks
    except (OSError, ValidationError):
        return {}
