"""Translates a creation, or a change of `config`, into steps. Raises ApiError or SlipwayError."""

from __future__ import annotations

from http import HTTPStatus

from agent.api.errors import ApiError, invalid
from agent.api.firewall.nics import plan_filtering
from agent.api.guest_config import blaming
from agent.api.labels import plan_name_change
from agent.api.properties import OptionTexts
from agent.api.qemu.drives_change import DrivesChange
from agent.api.qemu.hardware_keys import SYSTEMS
from agent.api.qemu.ineffective import report_ineffective
from agent.api.qemu.settings_change import SettingsChange
from agent.api.steps import Step
from agent.guest_model.hardware_change import PORTABLE_CPU
from agent.guest_model.spellings import get_label, spell_label
from agent.guests.vm import operations
from agent.guests.vm.clones.operations import TemplateRequest, set_template
from agent.guests.vm.configuration import VmConfiguration
from agent.guests.vm.model import CreateRequest, RenameRequest, SetRequest
from agent.runtime.dispatch.router import call

# What a new VM has unless the client sets these keys. Cloud images need the last three.
IMPLIED = {
    "machine": "q35",
    "cpu": PORTABLE_CPU,
    "tablet": "1",
    "agent": "1",
    "serial0": "socket",
    "rng0": "/dev/urandom,max_bytes=0",
}


def _expand_cdrom(texts: OptionTexts) -> dict[str, str]:
    expanded = dict(texts)
    if (medium := expanded.pop("cdrom", None)) is not None:
        if "ide2" in texts:
            raise invalid("cdrom", "it is another name for ide2, which is also given")
        expanded["ide2"] = medium
    return expanded


def choose_name(texts: OptionTexts, vmid: int) -> str:
    """Return the name of a new VM."""
    name = texts.get("name") or f"vm-{vmid}"
    with blaming("name"):
        return RenameRequest(name="vm", new=name).new


def translate_creation(
    texts: OptionTexts, vmid: int, node: str, *, pool: str | None, start: bool, name: str = ""
) -> list[Step]:
    """Return the steps that create a VM. The first does all that can fail.

    `name` is the VM's own name, if that cannot be the one in `texts`.
    """
    texts, label = _expand_cdrom(texts), choose_name(texts, vmid)
    name = name or label
    texts = {"memory": "512"} | {key: text for key, text in texts.items() if text}
    is_template = texts.get("template") == "1"
    if is_template and start:
        raise invalid("start", "a template cannot start")
    drives = DrivesChange(texts, None, vmid, node)
    settings = SettingsChange(None, drives.kinds)
    system = SYSTEMS.get(texts.get("ostype", ""))
    implied = IMPLIED | ({"localtime": "1"} if system else {})
    implied |= {"efidisk0": "local:1"} if texts.get("bios") == "ovmf" else {}
    implied |= {"scsihw": "virtio-scsi-pci"} if not system else {}
    for key in implied.keys() - texts.keys():
        settings.set_key(key, implied[key], hidden=True)
    fields = settings.translate(texts)
    report_ineffective(texts, None, drives.kinds)
    fields["spellings"] |= drives.spellings | (spell_label(name, label) if name != label else {})
    with blaming("pool"):
        request = CreateRequest(
            **fields,
            name=name,
            number=vmid,
            pool=pool or None,
            os=system,
            kvm=fields["devices"].kvm,
            slot_disks=drives.new_disks,
            drives=drives.changes,
            start=start,
        )
    template = [(set_template, TemplateRequest(name=name))] if is_template else []
    return [(operations.create_new_vm, request), *plan_filtering(name, texts, pool), *template]


def translate_change(
    texts: OptionTexts,
    vm: VmConfiguration,
    vmid: int,
    node: str,
    *,
    revision: str = "",
    force: bool = False,
) -> list[Step]:
    """Return the steps of a change, after trying those that do not depend on earlier ones.

    Args:
        revision: See SetRequest.
        force: Delete the disks that the change detaches.
    """
    texts, name = _expand_cdrom(texts), vm.name
    drives = DrivesChange(texts, vm, vmid, node, force=force)
    fields = SettingsChange(vm, drives.kinds).translate(texts)
    report_ineffective(texts, vm, drives.kinds)
    fields["spellings"] |= drives.spellings
    disk_steps, deletions = drives.list_steps(name), drives.list_deletions(name)
    if deletions and vm.metadata.protected and texts.get("protection", "1") == "1":
        # The deletion would fail only after the disk has been detached.
        message = f"the disks of VM {vmid} cannot be deleted, because it has protection=1"
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message)
    change = SetRequest(name=name, drives=drives.changes, **fields)
    last = plan_filtering(name, texts)
    if "template" in texts and (texts["template"] == "1") != vm.metadata.template:
        last.append((set_template, TemplateRequest(name=name, template=not vm.metadata.template)))
    if texts.get("name", label := get_label(vm.spellings, name)) != label:
        last += plan_name_change("vm", name, label, choose_name(texts, vmid))
    if not (disk_steps or deletions or last):
        return [(operations.change_vm_settings, change.model_copy(update={"revision": revision}))]
    free = {slot: each for slot, each in drives.changes.items() if slot not in drives.detached}
    trials = [(operations.change_vm_settings, change.model_copy(update={"drives": free})), *last]
    # A disk is detached only if its replacement can be created.
    for operation, request in disk_steps:
        if getattr(request, "slot", None) in vm.next.drives:
            request = request.model_copy(update={"slot": None})
        trials.append((operation, request))
    for operation, request in trials:
        call(operation, request.model_copy(update={"dry_run": True}))
    first = SetRequest(name=name, drives=drives.vacated, revision=revision)
    return [
        *([(operations.change_vm_settings, first)] if drives.vacated or revision else []),
        *disk_steps,
        (operations.change_vm_settings, change),
        *deletions,
        *last,
    ]
