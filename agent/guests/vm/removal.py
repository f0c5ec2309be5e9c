"""Deletes a VM, and everything of it that the cluster and its other members have."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from pathlib import Path
from uuid import UUID, uuid4

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.core.command_plan import Command, command, delete_tree_argv, plan_described_call
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.file_calls import delete_files
from agent.core.files import tolerate_full_disk
from agent.core.library_call import LibraryCall
from agent.core.operation import Operation, apply_plan
from agent.core.preconditions import Precondition
from agent.core.progress import report_output, warn
from agent.guest_model import firmware
from agent.guest_model.lxc.model import SYNC_SNAPSHOT_PREFIX
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm
from agent.guests.metadata import check_unprotected
from agent.guests.registration import find_registration
from agent.guests.vm.definition import VmState, plan_publish
from agent.guests.vm.disks.orphans import note_volume
from agent.guests.vm.disks.ownership import is_managed, list_owned_sources, plan_delete_volumes
from agent.guests.vm.model import LeftoversRequest
from agent.guests.vm.power import require_stopped
from agent.node import hypervisor
from agent.node.hypervisor import VIRSH
from agent.node.vm_calls import call_libvirt, undefine_vm
from agent.ownership.archive import archive_definition
from agent.ownership.bundles import list_bundles
from agent.ownership.disk_dependencies import check_unused_by_guests
from agent.ownership.firmware_sharing import ANNOUNCED
from agent.ownership.keys import make_guest_key
from agent.ownership.query import LIBVIRT_DEFINITIONS_DIR
from agent.ownership.replication_records import parse_replicated_disks
from agent.ownership.vm_search import read_vms
from agent.runtime.dispatch import router
from agent.storage.sources import DeviceSource
from agent.storage.volumes.query import read_storages
from agent.storage.zvols import ZVOLS

Cleaner = Operation[LeftoversRequest, None]


def plan_local_deletion(vm: VmState, clean: Cleaner) -> tuple[Command, ...]:
    """Plan to delete a VM once it has left HA. Raises SlipwayError if it must stay.

    clean: the operation that runs `delete_leftovers` on another member.
    """
    check_unprotected(vm.name, vm.stored)
    require_stopped(vm)
    volumes, registration = plan_delete_volumes(vm), find_registration(vm.key, vm.cluster)
    started = f"the VM {vm.name} has been started meanwhile"
    stopped = Precondition(_query_state(vm.stored.uuid), "shut off", started)
    undefine = Command(undefine_vm(vm.stored.uuid), preconditions=(stopped,))

    def archive_and_run(step: Callable[[], object]) -> object:
        with tolerate_full_disk(f"the definition of {vm.name} is not archived"):
            archive_definition(LIBVIRT_DEFINITIONS_DIR / f"{vm.name}.xml")
        for volume in filter(is_managed, map(read_storages().find_volume, list_owned_sources(vm))):
            if identity := volume.find_identity():
                note_volume(vm.name, volume, identity)
        return step()

    nodes = registration.job.nodes if registration.job else ()
    datasets = parse_replicated_disks(vm.cluster.texts(), vm.key) if nodes else ()

    return (
        replace(undefine, guard=archive_and_run, final=True),
        plan_publish([vm.key], vm.cluster),
        *volumes,
        *_plan_delete_firmware(vm.stored),
        *_plan_clean_members(vm, clean, nodes, datasets),
    )


def _query_state(uuid: str) -> LibraryCall:
    return call_libvirt(
        (*VIRSH, "domstate", "--domain", uuid),
        lambda each: "running" if each.lookupByUUIDString(uuid).isActive() else "shut off",
    )


def plan_delete_replicas(vm: VmState, clean: Cleaner) -> Iterator[Command]:
    """Plan to delete the replicas of those disks that the VM has deleted by then."""
    job = find_registration(vm.key, vm.cluster).job
    datasets = parse_replicated_disks(vm.cluster.texts(), vm.key) if job else ()
    if job and datasets:
        # With its own UUID, the VM would lose its firmware state too.
        gone = VmState(Vm("<domain/>").as_clone(vm.name, str(uuid4())))
        about = f"delete the replicas of the deleted volumes on {', '.join(job.nodes)}"
        yield plan_described_call(
            lambda: _clean(gone, clean, job.nodes, job.nodes, datasets), about
        )


def _plan_clean_members(
    vm: VmState, clean: Cleaner, nodes: Collection[str], datasets: Collection[str]
) -> Iterator[Command]:
    members = sorted(corosync_conf.list_node_names())
    if members and (datasets or firmware.has_uefi_or_tpm_state(vm.stored)):
        about = f"delete the replicas and firmware state of {vm.name} on {', '.join(members)}"
        yield plan_described_call(lambda: _clean(vm, clean, members, nodes, datasets), about)


def _clean(
    vm: VmState,
    clean: Cleaner,
    members: Collection[str],
    nodes: Collection[str],
    datasets: Collection[str],
) -> None:
    has_state = firmware.has_uefi_or_tpm_state(vm.stored)
    if has_state:
        ANNOUNCED[vm.key].delete(vm.cluster)
    # A volume that still exists here was kept for another guest, and so are its replicas.
    storages = read_storages()
    gone = [x for x in datasets if not storages.find_volume(DeviceSource(str(ZVOLS / x))).inspect()]
    for node in members:
        replicas = tuple(gone) if node in nodes else ()
        try:
            if has_state or replicas:
                router.call(clean, LeftoversRequest(xml=vm.stored.xml, datasets=replicas), node)
        except (SlipwayError, OSError) as error:
            what = f"the replicas {', '.join(replicas)}" if replicas else "firmware state"
            warn(f"{node} may still have {what} of {vm.name}: {error}")


def delete_leftovers(vm: Vm, datasets: Collection[str]) -> None:
    """Delete this node's firmware state and replicas of a VM that no longer exists."""
    if any(Vm(each.xml).uuid == vm.uuid for each in hypervisor.list_domain_definitions()):
        raise SlipwayError(f"this node still has the VM {vm.name}", code=ErrorCode.CONFLICT)
    key = make_guest_key("vm", vm.name)
    for bundle in list_bundles(key).get(key, ()):
        if bundle.uuid == vm.uuid:
            bundle.path.unlink(missing_ok=True)
    apply_plan(_plan_delete_firmware(vm))
    storages = read_storages()
    for dataset in datasets:
        volume = storages.find_volume(DeviceSource(str(ZVOLS / dataset)))
        seen = volume.inspect()
        if seen and any(each.startswith(SYNC_SNAPSHOT_PREFIX) for each in seen.snapshots):
            check_unused_by_guests(ZVOLS / dataset, but=key)
            report_output(f"Deleting the replica {dataset} on {local_node_name()}")
            apply_plan(volume.plan_delete(seen))


def _plan_delete_firmware(vm: Vm) -> Iterator[Command]:
    if variables := find_own_variables(vm):
        yield Command(delete_files(variables))
    if vm.parts_of(DeviceKind.TPM_STATE):
        yield command(*delete_tree_argv(firmware.TPM_FOLDER / str(UUID(vm.uuid))))


def find_own_variables(vm: Vm) -> Path | None:
    """Return the VM's file of UEFI variables, if it is in libvirt's folder and no other VM's.

    A VM that was copied with `virsh dumpxml` shares the file with its original.
    """
    path = firmware.state_files(vm).get(firmware.VARIABLES)
    if path is None or path.parent != firmware.VARIABLES_FOLDER:
        return None
    # A definition without the path has the name from which libvirt derives it.
    others = (x for _, x in read_vms(path.name.partition("_VARS")[0]) if x.uuid != vm.uuid)
    return None if any(path in firmware.state_files(x).values() for x in others) else path
