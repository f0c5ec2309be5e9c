"""The record in a VM's definition of the disks that backups leave out. Pure.

An entry names the disk's source too. So a disk that another tool puts in its place is backed up.
"""

from __future__ import annotations

from agent.core.model import LenientModel
from agent.guest_model.metadata import read_record, with_record
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm
from agent.storage.sources import is_independent

RECORD = "backup"
DISK_KINDS = (DeviceKind.DISK, DeviceKind.NETWORK_DISK, DeviceKind.LUN)


class _BackupRecord(LenientModel):
    excluded: dict[str, str] = {}


def list_excluded_disks(vm: Vm, stored: Vm | None = None) -> list[str]:
    """Return the targets of the VM's disks that its own record, or that of `stored`, excludes.

    An independent volume is always excluded.
    """
    excluded = _read_excluded(stored or vm)
    sources = {each.name: str(each.source) for each in vm.parts_of(*DISK_KINDS)}
    return [name for name, x in sources.items() if excluded.get(name) == x or is_independent(x)]


def with_exclusion(vm: Vm, target: str, *, excluded: bool) -> Vm:
    """Exclude a disk from backups, or include it again."""
    entries = {key: value for key, value in _read_excluded(vm).items() if key != target}
    if excluded:
        entries |= {x.name: str(x.source) for x in vm.parts_of(*DISK_KINDS) if x.name == target}
    return with_record(vm, RECORD, _BackupRecord(excluded=entries))


def _read_excluded(vm: Vm) -> dict[str, str]:
    return (read_record(vm, RECORD, _BackupRecord) or _BackupRecord()).excluded
