"""The definition that a VM gets when it is rolled back to a snapshot. Pure."""

from __future__ import annotations

from collections.abc import Iterable

from agent.guest_model import firmware
from agent.guest_model.disks import Disk, list_disks
from agent.guest_model.document import remove_children, serialize
from agent.guest_model.domain import HOST_DEVICES_RECORD
from agent.guest_model.host_devices import read_host_devices
from agent.guest_model.metadata import with_record
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import with_detached

# These describe the VM to people and to Slipway, and are not its hardware.
KEPT_ELEMENTS = ("name", "title", "description", "metadata")


def make_rolled_back_definition(current: Vm, saved: Vm, attached: Iterable[Disk]) -> Vm:
    """Return the saved hardware with the current name and metadata.

    attached: the VM's disks before the rollback. Those that the snapshot lacks become detached.
    """
    root, now = saved.with_new_generation_id().copy_root(), current.copy_root()
    for tag in reversed(KEPT_ELEMENTS):
        remove_children(root, ".", tag)
        root[:0] = now.findall(tag)
    new = with_record(Vm(serialize(root)), HOST_DEVICES_RECORD, read_host_devices(saved))
    # If the VM was renamed, its old file may now be another VM's.
    if saved.name != current.name:
        path = firmware.state_files(current).get(firmware.VARIABLES)
        new = new.with_variables_at(path or firmware.get_default_nvram_path(current.uuid))
    used = {disk.source for disk in list_disks(new)}
    own = (disk.source for disk in attached if disk.is_own)
    return with_detached(new, lambda each: each not in used, *(x for x in own if x not in used))
