"""Put LUKS containers between the disks of a planned layout and the storage that is on them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from agent.node.encryption.names import LABEL_PREFIX, ROOT_PARAMETER, format_mapping_path
from installer.answers.disks import DiskSetup
from installer.answers.encryption import Encryption
from installer.inventory.model import Disk
from installer.plan.model import PlanAction
from installer.plan.storage.layout import StorageLayout, derive_uuid
from installer.plan.storage_actions import (
    CreateContainer,
    CreateVolumeGroup,
    CreateZpool,
    MakeFilesystem,
    Mount,
)

# The number of disks that each level can lose, whichever they are. A ZFS mirror needs only one.
TOLERATED_FAILURES = {
    **{"raid0": 0, "raid1": 1, "raid10": 1},
    **{"raidz-1": 1, "raidz-2": 2, "raidz-3": 3},
}


def derive_root_label(disks: Sequence[Disk]) -> str:
    """Return the label of the root's containers. `disks` are all that the installation erases.

    A container that an earlier installation has left on another disk therefore has another label.
    """
    return LABEL_PREFIX + derive_uuid(disks, "encryption")[-12:]


def encrypt_layout(layout: StorageLayout, disks: Sequence[Disk], label: str) -> StorageLayout:
    """Return the layout with a container on each partition, or with one on its md array."""
    sector_bytes = max(disk.logical_sector_bytes for disk in disks)
    mappings: dict[str, str] = {}
    actions: list[PlanAction] = []
    for action in layout.create:
        for device in _list_members(action):
            uuid = derive_uuid(disks, f"container {len(mappings)} of {label}")
            mappings[device] = format_mapping_path(uuid)
            actions.append(
                CreateContainer(device=device, uuid=uuid, label=label, sector_bytes=sector_bytes)
            )
        actions.append(_move_to_mappings(action, mappings))
    return replace(layout, create=tuple(actions))


def _list_members(action: PlanAction) -> Sequence[str]:
    match action:
        case CreateVolumeGroup() | MakeFilesystem(filesystem="btrfs"):
            return action.devices
        case CreateZpool():
            return [word for word in action.vdevs if word.startswith("/")]
    return ()


def _move_to_mappings(action: PlanAction, mappings: dict[str, str]) -> PlanAction:
    match action:
        case CreateVolumeGroup() | MakeFilesystem():
            devices = tuple(mappings.get(each, each) for each in action.devices)
            return action.model_copy(update={"devices": devices})
        case CreateZpool():
            return action.model_copy(
                update={"vdevs": tuple(mappings.get(x, x) for x in action.vdevs)}
            )
        case Mount():
            return action.model_copy(update={"device": mappings.get(action.device, action.device)})
    return action


def encrypt_root_layout(
    layout: StorageLayout, disks: Sequence[Disk], label: str, setup: DiskSetup
) -> StorageLayout:
    """Like `encrypt_layout`, with the kernel parameter that tells the initrd what to wait for."""
    count = len(disks) if setup.zfs or setup.btrfs else 1
    needed = count - TOLERATED_FAILURES[setup.raid or "raid0"]
    if count == 1 or (setup.zfs and setup.raid == "raid1"):
        needed = 1
    parameters = (*layout.kernel_root, f"{ROOT_PARAMETER}={label},{count},{needed}")
    return replace(encrypt_layout(layout, disks, label), kernel_root=parameters)


def summarize_encryption(encryption: Encryption, *, has_ceph: bool) -> str:
    """Return the plan's line on encryption."""
    key = "is that of the answer file" if encryption.recovery_key else "is generated"
    key += ", and is encrypted for the certificate" if encryption.recovery_certificate else ""
    later = " (those of Ceph at the first boot)" if has_ceph else ""
    unlock = encryption.describe()
    return f"All disks are encrypted{later}, and unlocked by {unlock}; the recovery key {key}"
