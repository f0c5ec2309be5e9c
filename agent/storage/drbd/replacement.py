"""Replaces this node's disk of a mirror. Its guests use the other host's disk meanwhile."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from agent.cluster.names import local_node_name
from agent.configuration import change_section
from agent.core.cancellation import uninterruptible
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.node_entries import select_by_name
from agent.core.operation import Plan
from agent.core.progress import report_note
from agent.core.wait import wait_until
from agent.node.disk import query as disk_query
from agent.node.disk.arrays import list_arrays
from agent.storage.drbd import availability, device, disks
from agent.storage.drbd.peers import find_own_mirror, read_copy, select_mirrors
from agent.storage.drbd.state import (
    DISKLESS,
    STATUS_HINT,
    list_mirrors,
    list_mirrors_on,
    read_state,
)
from agent.storage.entries import StorageEntries
from agent.storage.management.local import lock_files
from agent.storage.management.section import SECTION
from agent.storage.model import Drbd

PREFIX = "drbd:"


@dataclass(frozen=True)
class MirrorReplacement:
    """A mirror, and its new disk."""

    name: str
    new: disks.CheckedDisk

    def describe(self) -> tuple[str, ...]:
        """Return the steps."""
        return f"erase {self.new.disk.path}", f"copy the mirror {self.name} from the other node"

    def run(self) -> None:
        """Replace the disk, and wait until it has all data. Raises SlipwayError or OSError."""
        name, mirror = self.name, find_own_mirror(self.name)
        with uninterruptible():
            with lock_files():
                uuid = disks.erase_disk(self.new)
            record_partition(name, uuid)
        report_note("the copy continues if the command is interrupted")
        seconds = availability.SETTLE_SECONDS
        wait_until(lambda: device.read_attached(mirror) == uuid, seconds, "DRBD to take the disk")
        if not availability.wait_until_served(name, mirror, local_node_name()):
            raise TransientError("the new disk does not have all data yet", hint=STATUS_HINT)


def plan_mirror_replacement(old: str, new: str, *, wipe: bool) -> MirrorReplacement | None:
    """Check both disks; None if the old one belongs to no mirror. Raises SlipwayError."""
    if not (name := _find_name(old)):
        return None
    mirror = find_own_mirror(name)
    is_dropped = read_state(mirror).disk == DISKLESS
    replaces = mirror.find_partition(local_node_name()) if is_dropped else ""
    checked = disks.check_disk(new, wipe=wipe, replaces=replaces)
    check_replacement(name, checked.capacity_mib, checked.disk.sector_bytes)
    return MirrorReplacement(name, checked)


def _find_name(old: str) -> str:
    if old.startswith(PREFIX):
        return old.removeprefix(PREFIX)
    if old != "missing":
        return "".join(list_mirrors_on(disk_query.disk_path(old)))
    names = [name for name, x in list_mirrors().items() if read_state(x).disk == DISKLESS]
    # A member of an array has no other name once it is gone.
    if not names or any(not x.disk for group in list_arrays() for x in group.members):
        return ""
    return names[0]


def check_replacement(name: str, capacity_mib: int, sector_bytes: int) -> None:
    """Raise SlipwayError unless the other host can fill a new disk of this node."""
    mirror = find_own_mirror(name)
    other = mirror.find_peer(local_node_name())
    state = read_copy(name, other)
    if not (state and state.is_current):
        reason = f"{other} is not known to have the current data"
    elif capacity_mib < mirror.size_mib:
        reason = f"the new disk is {mirror.size_mib - capacity_mib} MiB too small"
    elif sector_bytes != state.sector_bytes:
        reason = f"the new disk needs sectors of {state.sector_bytes} bytes"
    else:
        return
    raise SlipwayError(reason, where=f"mirror {name}", hint=STATUS_HINT, code=ErrorCode.CONFLICT)


def change_mirror(
    name: str, change: Callable[[Drbd], dict[str, object]], *, dry_run: bool = False
) -> Plan:
    """Change some fields of a mirror in the cluster's configuration. Raises SlipwayError."""

    def edit(entries: StorageEntries) -> StorageEntries:
        if (mirror := select_mirrors(entries).get(name)) is None:
            message = f"there is no mirror {name}"
            raise SlipwayError(message, hint=STATUS_HINT, code=ErrorCode.NOT_FOUND)
        named = select_by_name(entries, name).items()
        return entries | {key: each.model_copy(update=change(mirror)) for key, each in named}

    return change_section(SECTION, edit, summary=f"change the mirror {name}", dry_run=dry_run)


def record_partition(name: str, uuid: str) -> None:
    """Make a partition this node's disk. Its reconciler then attaches that."""

    def change(mirror: Drbd) -> dict[str, object]:
        old = mirror.find_partition(local_node_name())
        return {"partitions": tuple(uuid if each == old else each for each in mirror.partitions)}

    change_mirror(name, change)
