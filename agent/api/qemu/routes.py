"""The routes that create, clone and delete VMs."""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Literal

from pydantic import Field

from agent.api.backups.restore import restore_steps
from agent.api.errors import ApiError, invalid
from agent.api.guest_config import blaming, collect_texts
from agent.api.guests import find_guest
from agent.api.labels import plan_label, start_creation
from agent.api.lifecycle.guest import DeletionOptions, read_activity, refuse, require_purge
from agent.api.notices import report_no_effect
from agent.api.parameters import Flag, NodeName, Vmid
from agent.api.qemu.changes import choose_name, translate_creation
from agent.api.qemu.config import format_config
from agent.api.qemu.drives import parse_drive
from agent.api.qemu.drives_change import name_volumes
from agent.api.qemu.ineffective import report_copy_format
from agent.api.qemu.options import VM_PATH, VmOptions, VmParameters
from agent.api.qemu.query import list_local_disks, read_vm
from agent.api.routing import route
from agent.api.steps import Step
from agent.api.tasks import start_task
from agent.api.volume_ids import resolve_disk_storage
from agent.core.caller import Role
from agent.core.sizes import DECIMAL
from agent.guest_model.drives import SLOT
from agent.guests.vm.clones.operations import CloneRequest, TemplateRequest, clone_vm, set_template
from agent.guests.vm.configuration import VmConfiguration
from agent.guests.vm.migration.operations import MigrateRequest, migrate_vm
from agent.guests.vm.model import SetRequest, VmRequest
from agent.guests.vm.operations import boot_vm, change_vm_settings, delete_stopped_vm
from agent.storage.volumes.query import DEFAULT_STORAGE


class CreateParameters(VmParameters, VmOptions):
    """A new VM, or the backup to restore."""

    pool: str | None = Field(None, description="The resource pool that it joins.")
    start: Flag = Field(False, description="Start it afterwards.")
    archive: str | None = Field(None, description="The backup to restore.")
    storage: str | None = Field(None, description="The storage of disks that name none.")
    unique: Flag = Field(False, description="Give the restored VM new MAC addresses.")
    force: Flag = Field(False, description="Let the backup replace an existing VM.")


class CloneParameters(VmParameters):
    """A clone."""

    newid: Vmid
    name: str = Field("", description="The clone's name; by default, vm-NEWID.")
    description: str | None = Field(None, description="Notes about the clone.")
    full: Flag | None = Field(None, description="Copy the disks. A template is linked by default.")
    storage: str | None = Field(None, description="The storage of a full clone's disks.")
    format: Literal["raw", "qcow2"] | None = Field(None, description="A full clone's format.")
    target: NodeName | None = Field(None, description="The node to which the clone migrates.")
    pool: str | None = Field(None, description="The resource pool that it joins.")


class DeleteParameters(VmParameters, DeletionOptions):
    """A VM to delete."""

    skiplock: Literal["0"] = Field("0", description="Only 0.")


@route("POST", "/nodes/{node}/qemu", Role.ADMINISTRATOR)
def create_vm(params: CreateParameters) -> str:
    """Create a VM, or restore one from a backup."""
    texts = collect_texts(params, VmOptions)
    if params.archive:
        steps = _translate_restore(params, params.archive, texts)
        return start_task("qmrestore", params.vmid, params.node, steps)
    for name in ("unique", "force"):
        if getattr(params, name):
            raise invalid(name, "it needs archive")
    for key, text in texts.items():
        if re.fullmatch(SLOT, key) and re.match(f"{DECIMAL}(,|$)", text):
            texts[key] = f"{params.storage or DEFAULT_STORAGE}:{text}"

    def start(name: str) -> str:
        steps = translate_creation(
            texts, params.vmid, params.node, pool=params.pool, start=params.start, name=name
        )
        return start_task("qmcreate", params.vmid, params.node, steps)

    return start_creation(choose_name(texts, params.vmid), params.vmid, start)


def _translate_restore(params: CreateParameters, archive: str, texts: dict[str, str]) -> list[Step]:
    if others := sorted(texts.keys() - {"name"}):
        raise invalid(
            others[0], "a restored VM has the settings of its backup; change it afterwards"
        )
    name, steps = restore_steps(
        "vm",
        params.vmid,
        params.node,
        archive,
        name=choose_name(texts, params.vmid) if params.name else None,
        storage=params.storage,
        pool=params.pool,
        force=params.force,
        unique=params.unique,
    )
    return [*steps, (boot_vm, VmRequest(name=name))] if params.start else steps


@route("POST", f"{VM_PATH}/clone", Role.ADMINISTRATOR)
def clone(params: CloneParameters) -> str:
    """Create a stopped copy of a VM or template."""
    vm = read_vm(params)
    label = choose_name({"name": params.name}, params.newid)
    return start_creation(label, params.newid, partial(_start_clone, params, vm, label))


def _start_clone(params: CloneParameters, vm: VmConfiguration, label: str, name: str) -> str:
    linked = vm.metadata.template and not params.full
    for key in ("storage", "format") if linked else ():
        if getattr(params, key):
            raise invalid(key, "it needs full=1")
    if params.full is False and not linked:
        report_no_effect("full=0", "only a template can have linked clones")
    storage = params.storage and resolve_disk_storage(
        "storage", params.storage, params.node, "images"
    )
    sources = [each.storage for each in vm.next.volumes.values()]
    report_copy_format(params.format, [storage] if storage else sources, params.node)
    values = {
        "description": params.description,
        "storage": storage or None,
        "pool": params.pool or None,
    }
    for key, value in values.items():
        with blaming(key):
            CloneRequest(name=vm.name, new_name=name, **{key: value})
    naming = {"volume_prefix": name_volumes(params.newid), "format": params.format}
    request = CloneRequest(
        name=vm.name, new_name=name, linked=linked, number=params.newid, **values, **naming
    )
    steps: list[Step] = [(clone_vm, request), *plan_label("vm", name, label)]
    if params.storage:
        steps.append(
            (change_vm_settings, SetRequest(name=name, spellings=_spell_disks(vm, params)))
        )
    if params.target and params.target != params.node:
        if linked and list_local_disks(vm, params.node, params.target):
            raise invalid("target", "a linked clone of local disks cannot move; set full=1")
        steps.append((migrate_vm, MigrateRequest(guest=name, node=params.target)))
    return start_task("qmclone", params.vmid, params.node, steps)


def _spell_disks(vm: VmConfiguration, params: CloneParameters) -> dict[str, str | None]:
    """The clone's disks have their storage's name as the client has written it."""
    config, spellings = format_config(vm, params.vmid), dict[str, str | None]()
    for slot in (slot for slot, drive in vm.next.drives.items() if drive.kind == "disk"):
        with suppress(ApiError, ValueError):
            old = parse_drive(slot, str(config[slot]))
            options = old.options | ({"format": params.format} if params.format else {})
            spellings[slot] = replace(old, volume=params.storage or "", options=options).spelling
    return spellings


@route("POST", f"{VM_PATH}/template", Role.ADMINISTRATOR)
def make_template(params: VmParameters) -> str:
    """Make a stopped VM a template."""
    request = TemplateRequest(name=find_guest(params.vmid, "vm", params.node).name)
    return start_task("qmtemplate", params.vmid, params.node, [(set_template, request)])


@route("DELETE", VM_PATH, Role.ADMINISTRATOR)
def delete_vm(params: DeleteParameters) -> str:
    """Delete a stopped VM and its disks."""
    guest = find_guest(params.vmid, "vm", params.node)
    activity = read_activity(guest)
    if activity.is_active:
        raise refuse(guest, "is running")
    if not params.purge:
        require_purge(guest, is_ha_managed=activity.is_ha_managed)
    steps = [(delete_stopped_vm, VmRequest(name=guest.name))]
    return start_task("qmdestroy", params.vmid, params.node, steps)
