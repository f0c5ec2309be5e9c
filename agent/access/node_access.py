"""The checks that keep a pool's administrator from the node, and that need a guest's definition.

Operations call them on the guest's node, under its lock. They pass for an administrator of the
whole cluster.
"""

from __future__ import annotations

from collections.abc import Iterable

from agent.access.fields import refusal_error
from agent.access.rights import read_rights
from agent.core.caller import Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.container import ContainerConfig
from agent.guest_model.disks import Disk, list_disks
from agent.guest_model.host_devices import read_host_devices
from agent.guest_model.metadata import read_metadata
from agent.guest_model.parts import DeviceKind, DeviceOrSetting
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import read_volume_record
from agent.ownership.keys import make_guest_key

# Every other kind of part gives a guest access to the node.
OWN_PARTS = frozenset(
    (
        DeviceKind.DISK,
        DeviceKind.NETWORK_DISK,
        DeviceKind.BACKING_FILE,
        DeviceKind.LUN,
        DeviceKind.MEDIA,
        DeviceKind.UEFI_VARIABLES,
        DeviceKind.TPM_STATE,
        DeviceKind.NIC,
        DeviceKind.SMBIOS,
        DeviceKind.GENERATION_ID,
        DeviceKind.ROOT_FILESYSTEM,
    )
)


def require_cluster_administrator(what: str) -> None:
    """Raise SlipwayError if the caller has the running operation's role only on its guest."""
    if current_caller().is_delegated:
        raise refusal_error(what)


def check_clone_source(name: str, definition: Vm | ContainerConfig) -> None:
    """Raise SlipwayError unless the caller may have a copy of a guest, with all of its data."""
    caller = current_caller()
    if not caller.is_delegated:
        return
    key = make_guest_key("vm" if isinstance(definition, Vm) else "container", name)
    is_own = read_rights().granted_role(caller, key) >= Role.ADMINISTRATOR
    if not is_own and not read_metadata(definition).template:
        raise SlipwayError(
            f"{caller.name} lacks the role administrator on the guest {name}, which is needed to "
            "clone a guest that is not a template",
            code=ErrorCode.FORBIDDEN,
        )
    parts = group_devices_by_action(definition.parts, GuestOperation.CLONE)
    # The clone of a container keeps its unknown keys.
    _refuse_parts("cloning a guest that has", (*parts.carried, *parts.refused))
    if isinstance(definition, Vm) and any(disk.shareable for disk in list_disks(definition)):
        raise refusal_error("cloning a VM that has a shareable disk")


def check_own_disk(vm: Vm, disk: Disk, action: str) -> None:
    """Raise SlipwayError for a disk that the VM only uses, such as another guest's volume."""
    if not disk.is_own and disk.source not in read_volume_record(vm).detached:
        require_cluster_administrator(
            f"{action} the read-only, shareable or independent disk {disk.target}"
        )


def check_rollback(current: Vm, saved: Vm) -> None:
    """Raise SlipwayError if a rollback would restore access to the node that has been removed."""
    kept = {str(part) for part in current.parts}
    _refuse_parts("a rollback that restores", (x for x in saved.parts if str(x) not in kept))
    # A part does not tell a read-only share or a mediated device from the whole.
    granted, before = ({*x.pci, *x.shares} for x in map(read_host_devices, (current, saved)))
    if wider := sorted(before - granted):
        require_cluster_administrator(f"a rollback that restores {', '.join(wider)}")
    now = {(disk.source, disk.read_only) for disk in list_disks(current)}
    owned = {disk.source for disk in list_disks(current) if disk.is_own}
    for disk in list_disks(saved):
        if (disk.source, disk.read_only) not in now and disk.source not in owned:
            check_own_disk(current, disk, "a rollback that restores")


def _refuse_parts(action: str, parts: Iterable[DeviceOrSetting]) -> None:
    if found := [str(part) for part in parts if part.kind not in OWN_PARTS]:
        require_cluster_administrator(f"{action} the {', '.join(found)}")
