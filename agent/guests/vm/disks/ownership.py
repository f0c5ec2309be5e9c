"""Decides which volumes belong to a VM, and which other guests depend on them."""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import count
from pathlib import Path

from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import warn
from agent.guest_model.disks import Disk, list_disks, list_snapshot_files
from agent.guest_model.images import read_backing_chain
from agent.guest_model.metadata import read_metadata
from agent.guest_model.parts import DeviceKind
from agent.guest_model.restore import MEDIUM_SUFFIX
from agent.guest_model.volume_record import list_recorded_sources, read_volume_record
from agent.guests.vm.definition import VmState
from agent.guests.vm.model import VolumeNaming
from agent.guests.vm.snapshots.files import get_work_directory, plan_delete_work_directory
from agent.node import hypervisor
from agent.ownership.disk_dependencies import DiskUsers, list_vm_sources, resolve_disk_path
from agent.storage.sources import DeviceSource
from agent.storage.volumes.devices import ExternalVolume
from agent.storage.volumes.model import QCOW2, RAW, UnsupportedError, Volume
from agent.storage.volumes.query import NodeStorages, read_storages
from agent.storage.volumes.zfs import ZfsVolume


def list_attached_disks(vm: VmState) -> tuple[Disk, ...]:
    """Return the disks of the running VM, and those that it gets only at its next start."""
    now = list_disks(vm.running) if vm.running else ()
    targets = {(disk.target, disk.source) for disk in now}
    return (*now, *(x for x in list_disks(vm.stored) if (x.target, x.source) not in targets))


def list_owned_sources(vm: VmState) -> tuple[DeviceSource, ...]:
    """Return the VM's disks, attached or not, and its snapshots' files."""
    recorded = read_volume_record(vm.stored).detached
    disks = (x.source for x in list_attached_disks(vm) if x.is_own or x.source in recorded)
    return (*disks, *list_recorded_sources(vm.stored))


def name_disk(
    storages: NodeStorages,
    storage: str,
    vm: str,
    target: str,
    planned: Iterable[Volume] = (),
    naming: VolumeNaming | None = None,
) -> Volume:
    """Return a volume for a new disk, with a name that no VM of the cluster uses.

    A renamed VM keeps its volumes' names. If a VM on another node got the same, each would seem to
    depend on the other's disk, and neither could migrate to the other's node.
    """
    taken = [volume.source for volume in planned]
    prefix, form = (naming.volume_prefix, naming.format) if naming else (None, None)
    stems = (f"{prefix}-{number}" if prefix else f"{vm}-{target}" for number in count())

    def name_volume(stem: str) -> Volume:
        while True:
            found = storages.name_volume(storage, stem, raw=form == RAW, taken=taken)
            if not (used := [x for x in list_vm_sources(found.name) if found.is_at(x)]):
                return found
            taken.extend(used)

    volumes = map(name_volume, stems)
    # A name that is taken comes back with a second number.
    volume = next(
        x for x in volumes if not (prefix and re.match(rf"{re.escape(prefix)}-\d+-\d", x.name))
    )
    if form not in (None, volume.format):
        raise UnsupportedError(f"the storage {storage} has only {volume.format} volumes")
    return volume


def relax_format(form: str | None) -> str | None:
    """A copy is a qcow2 image only where that is the default. API clients ask for it everywhere."""
    return RAW if form == RAW else None


def check_exclusive(vm: VmState, volumes: Iterable[Volume], users: DiskUsers | None = None) -> None:
    """Raise SlipwayError if another guest has one of the volumes as a disk, or as a disk's base."""
    volumes = tuple(volumes)
    users = users or DiskUsers(*(each.source for each in volumes))
    for volume in volumes:
        seen = volume.inspect() if isinstance(volume, ZfsVolume) else None
        if others := users.list_users(volume.source, but=vm.key) or (seen.clones if seen else ()):
            raise SlipwayError(
                f"other guests depend on {volume}: {', '.join(others)}",
                hint="Detach it there, delete the linked clones, or copy their disks with "
                "`slipway vm disk move`. "
                "To take over a detached disk, use `slipway vm disk reassign`.",
                code=ErrorCode.CONFLICT,
            )


def plan_delete_volumes(vm: VmState) -> tuple[Command, ...]:
    """Plan to delete the volumes of a VM that is being deleted, and warn about those that stay.

    Run the commands when the definition is gone. Raises SlipwayError if the VM has linked clones,
    or if one of its storages is not available.
    """
    volumes = dict.fromkeys(map(read_storages().find_volume, list_owned_sources(vm)))
    auxiliary = list_auxiliary_volumes(vm)
    users = DiskUsers(*(each.source for each in (*volumes, *auxiliary)))
    if read_metadata(vm.stored).template:
        check_exclusive(vm, volumes, users)
    for source in _list_snapshot_sources(vm, users):
        if not any(each.is_at(source) for each in volumes):
            volumes[read_storages().find_volume(source)] = None
    # A power loss during a snapshot may have left its work directory.
    left = [plan_delete_work_directory(vm.stored)] if get_work_directory(vm.stored).exists() else []
    volumes |= dict.fromkeys(auxiliary)
    return *plan_delete_or_keep(vm, volumes, users), *left


def list_auxiliary_volumes(vm: VmState) -> list[Volume]:
    """Return the VM's volumes that are no disks: its snapshots' files, and restored media."""
    files = (x.volume for each in read_volume_record(vm.stored).snapshots for x in each.files)
    media = (part.source for part in vm.stored.parts_of(DeviceKind.MEDIA) if part.source)
    restored = (each for each in media if str(each).endswith(MEDIUM_SUFFIX))
    return list(map(read_storages().find_volume, (*files, *restored)))


def _list_snapshot_sources(vm: VmState, users: DiskUsers) -> list[DeviceSource]:
    """Return the files of libvirt's snapshots, and warn about bases and overlays that stay.

    A snapshot may name a disk that the VM has given up, so only those count that lead to its own.
    """
    images = (resolve_disk_path(str(x)) for x in list_owned_sources(vm) if x.format == QCOW2)
    tops = {path for path in images if Path(path).is_file()}
    bases = {source.path for top in tops for source in read_backing_chain(top)}
    snapshots = map(list_snapshot_files, hypervisor.read_snapshot_definitions(vm.name))
    parts, own = [part for each in snapshots for part in each.items()], set[str]()
    for _ in parts:
        own = own.union(*(files for x, files in parts if not x or files & (own | tops | bases)))
    for path in sorted(bases.union(*(files for _, files in parts)) - own - tops):
        if Path(path).is_file() and not users.list_users(DeviceSource(path), but=vm.key):
            warn(f"{path} is kept, because it may not be the VM's own")
    return [DeviceSource(path) for path in sorted(own)]


def plan_delete_or_keep(
    vm: VmState, volumes: Iterable[Volume], users: DiskUsers | None = None
) -> tuple[Command, ...]:
    """Plan to delete volumes that a VM releases, and warn about those that stay."""
    volumes, commands = tuple(volumes), list[Command]()
    users = users or DiskUsers(*(each.source for each in volumes))
    for volume in volumes:
        if not is_managed(volume):
            warn(f"{volume} is kept, because it is not a volume that Slipway can create")
        elif others := users.list_users(volume.source, but=vm.key):
            warn(f"{volume} is kept, because other guests depend on it: {', '.join(others)}")
        else:
            commands += volume.plan_delete_if_exists()
    return tuple(commands)


def is_managed(volume: Volume) -> bool:
    """Return whether Slipway deletes the volume with its VM. It keeps LUNs and stray files."""
    return bool(volume.storage) and not isinstance(volume, ExternalVolume)
