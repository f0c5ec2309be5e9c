"""Plan to install on a LUN with several paths.

The installer writes through one path. The node's initrd combines them all; see slipway-multipath in
config-templates/initramfs.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass

from agent.core.errors import SlipwayError
from installer.inventory.disks import UNREADABLE_REASON
from installer.inventory.model import Disk, Inventory
from installer.plan.disk_match import disk_matches_name
from installer.plan.model import StoragePlan
from installer.plan.storage_actions import DetachPaths

PARAMETER = "slipway.multipath"
WHERE = "disk-setup.multipath"


@dataclass(frozen=True)
class MultipathLun:
    """The path through which a LUN is installed, and its other paths. `name` selects it."""

    wwid: str
    name: str
    used: Disk
    others: tuple[Disk, ...]

    def hide_other_paths(self, inventory: Inventory) -> Inventory:
        """Return the inventory as it will be once they are detached."""
        # LVM names any one of the paths. A passive path shows no partitions.
        same = {
            device: self.used.path + device.removeprefix(other.path)
            for other in self.others
            for device in (other.path, *other.partitions)
        }
        groups = tuple(
            x.model_copy(
                update={"devices": tuple(dict.fromkeys(same.get(d, d) for d in x.devices))}
            )
            for x in inventory.volume_groups
        )
        disks = tuple(disk for disk in inventory.disks if disk not in self.others)
        return inventory.model_copy(update={"disks": disks, "volume_groups": groups})

    def add_to(self, plan: StoragePlan) -> StoragePlan:
        """Return the plan of the one path with what the LUN needs in addition."""
        devices = tuple(each.path for each in self.others)
        detach = (DetachPaths(wwn=self.used.wwn, devices=devices),) if devices else ()
        paths = ", ".join((self.used.path, *devices))
        alone = () if devices else (f"the LUN {self.wwid} has only one path at present",)
        return plan.model_copy(
            update={
                "prepare": (*detach, *plan.prepare),
                "kernel_root": (*plan.kernel_root, f"{PARAMETER}={self.wwid}"),
                "multipath": self.wwid,
                "summary": f"{plan.summary}\nmultipath LUN {self.wwid} through {paths}",
                "warnings": (*plan.warnings, *alone),
            }
        )


def find_lun(name: str, machine: Sequence[Disk]) -> MultipathLun | None:
    """Return the LUN of this name, or None if no disk has the name. Raises SlipwayError."""
    named = [disk for disk in machine if disk_matches_name(disk, name)]
    if not named:
        return None
    first, wwid = named[0], named[0].udev.get("ID_SERIAL", "")
    # multipath claims only such disks. NVMe has the kernel's own multipathing.
    if not (first.name.startswith("sd") and first.wwn and re.fullmatch(r"[\w.-]+", wwid, re.ASCII)):
        raise SlipwayError(f"{name} is not a SCSI disk with a WWN", where=WHERE)
    if name == first.udev.get("ID_WWN") != first.wwn:
        hint = f"This LUN's whole WWN is {first.wwn}."
        raise SlipwayError(f"all LUNs of an array may begin with {name}", where=WHERE, hint=hint)
    paths = [disk for disk in machine if disk.udev.get("ID_SERIAL") == wwid]
    # Some USB adapters and RAID controllers give all their disks one WWID.
    if len({(x.serial, x.wwn, x.size_bytes) for x in (*named, *paths)}) > 1 or not all(
        disk in paths for disk in named
    ):
        devices = ", ".join(dict.fromkeys(disk.path for disk in (*named, *paths)))
        raise SlipwayError(f"{devices} are not paths to one LUN", where=WHERE)
    readable = [disk for disk in paths if not disk.in_use.startswith(UNREADABLE_REASON)]
    # The live system has activated an old volume group on one path. Wiping that deactivates it.
    carrying = [disk for disk in readable if disk.holders]
    if busy := [disk for disk in readable if disk.in_use] or carrying[1:]:
        reason = busy[0].in_use or f"it carries {', '.join(busy[0].holders)}"
        raise SlipwayError(f"the path {busy[0].path} is in use: {reason}", where=WHERE)
    used = (*carrying, *readable, first)[0]
    others = tuple(disk for disk in paths if disk != used)
    return MultipathLun(wwid, name if used in named else used.path, used, others)
