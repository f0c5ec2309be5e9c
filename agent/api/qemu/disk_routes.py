"""The routes that resize, move and remove a VM's disks."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Literal

from pydantic import Field

from agent.api.errors import invalid
from agent.api.guest_config import blaming, check_digest
from agent.api.parameters import Flag, Words
from agent.api.qemu.changes import translate_change
from agent.api.qemu.config import format_config
from agent.api.qemu.device_keys import plan_trim
from agent.api.qemu.drives import parse_drive
from agent.api.qemu.drives_change import name_volumes
from agent.api.qemu.hardware_keys import NOMINAL_VOLUMES
from agent.api.qemu.ineffective import report_copy_format
from agent.api.qemu.options import VM_PATH, VmParameters
from agent.api.qemu.query import read_vm
from agent.api.routing import route
from agent.api.sizes import parse_new_size
from agent.api.steps import Step
from agent.api.tasks import start_task
from agent.api.volume_ids import LVM_ALIAS, resolve_disk_storage
from agent.core.caller import Role
from agent.guest_model.drives import SLOT
from agent.guests.vm.configuration import VmConfiguration
from agent.guests.vm.disks.model import MoveRequest, ResizeRequest
from agent.guests.vm.disks.operations import move_vm_disk, resize_disk
from agent.guests.vm.model import SetRequest
from agent.guests.vm.operations import change_vm_settings
from agent.runtime.dispatch.router import call


class DiskParameters(VmParameters):
    """Names a disk."""

    disk: str = Field(description="The disk's key, such as scsi0.")
    digest: str | None = Field(None, description="Refuse the change if the settings have changed.")


class ResizeParameters(DiskParameters):
    """A disk's new size."""

    size: str = Field(description="The new size, such as 8G; or what to add, such as +1G.")
    skiplock: Literal["0"] = Field("0", description="Only 0.")


class MoveParameters(DiskParameters):
    """A disk's new storage."""

    storage: str = Field(description="The new storage.")
    format: Literal["raw", "qcow2"] | None = Field(None, description="The format of the copy.")
    delete: Flag = Field(False, description="Delete the old volume, which otherwise is unused.")


class UnlinkParameters(VmParameters):
    """The disks to remove."""

    idlist: Words = Field(description="Their keys. An unused disk is erased.")
    force: Flag = Field(False, description="Erase the disks, which otherwise become unused.")


def _find_target(vm: VmConfiguration, params: DiskParameters) -> str:
    check_digest(params.digest, str(format_config(vm, params.vmid)["digest"]))
    drive = vm.next.drives.get(params.disk)
    if drive is None or drive.kind != "disk":
        raise invalid("disk", "the VM has no such attached disk")
    return drive.target


@route("PUT", f"{VM_PATH}/resize", Role.ADMINISTRATOR)
def resize(params: ResizeParameters) -> str:
    """Enlarge a disk."""
    vm, (size, relative) = read_vm(params), parse_new_size("size", params.size)
    target = _find_target(vm, params)
    with blaming("size"):
        request = ResizeRequest(name=vm.name, disk=target, size_bytes=size, relative=relative)
    return start_task("resize", params.vmid, params.node, [(resize_disk, request)])


@route("POST", f"{VM_PATH}/move_disk", Role.ADMINISTRATOR)
def move_disk(params: MoveParameters) -> str:
    """Move a disk to another storage, or convert it to another format."""
    vm = read_vm(params)
    if params.disk in NOMINAL_VOLUMES:
        return start_task("qmmove", params.vmid, params.node, [_rename_nominal_volume(vm, params)])
    target = _find_target(vm, params)
    storage = resolve_disk_storage("storage", params.storage, params.node, "images")
    report_copy_format(params.format, [storage], params.node)
    old = parse_drive(params.disk, str(format_config(vm, params.vmid)[params.disk]))
    options = {key: x for key, x in old.options.items() if key != "format"}
    options |= {"format": params.format} if params.format else {}
    spelling = replace(old, volume=params.storage, options=options).spelling
    record = SetRequest(name=vm.name, spellings={params.disk: spelling})
    is_there = vm.next.volumes[params.disk].storage == storage
    if is_there and params.storage == LVM_ALIAS != old.storage and params.format != "qcow2":
        # Only the storage's name changes, and with it the format that clients see.
        return start_task("qmmove", params.vmid, params.node, [(change_vm_settings, record)])
    with blaming("storage"):
        move = MoveRequest(
            name=vm.name,
            disk=target,
            storage=storage,
            format=params.format,
            volume_prefix=name_volumes(params.vmid),
            keep_source=not params.delete,
        )
    steps: list[Step] = [(move_vm_disk, move), (change_vm_settings, record), *plan_trim(vm)]
    return start_task("qmmove", params.vmid, params.node, steps)


def _rename_nominal_volume(vm: VmConfiguration, params: MoveParameters) -> Step:
    """The UEFI variables and the TPM's state are in no storage, so only their label changes."""
    config = format_config(vm, params.vmid)
    check_digest(params.digest, str(config["digest"]))
    if params.disk not in config:
        raise invalid("disk", "the VM has no such attached disk")
    options = str(config[params.disk]).partition(",")[2]
    texts = {params.disk: f"{params.storage}:1,{options}"}
    return translate_change(texts, vm, params.vmid, params.node)[0]


@route("PUT", f"{VM_PATH}/unlink", Role.ADMINISTRATOR)
def unlink(params: UnlinkParameters) -> None:
    """Detach or erase disks."""
    if not all(re.fullmatch(f"{SLOT}|unused[0-9]+", key) for key in params.idlist):
        raise invalid("idlist", "name drives or unused disks, such as scsi1,unused0")
    texts, vm = dict.fromkeys(params.idlist, ""), read_vm(params)
    for operation, request in translate_change(
        texts, vm, params.vmid, params.node, force=params.force
    ):
        call(operation, request)
