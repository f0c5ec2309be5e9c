"""The routes that read and change a VM's settings."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from agent.api.errors import invalid
from agent.api.guest_config import Config, check_digest, collect_texts, list_pending
from agent.api.guests import find_guest
from agent.api.parameters import Flag, Words
from agent.api.qemu import cloud_init_keys
from agent.api.qemu.changes import translate_change
from agent.api.qemu.config import format_config
from agent.api.qemu.options import VM_PATH, VmOptions, VmParameters, is_known_key
from agent.api.qemu.query import read_vm
from agent.api.routing import route
from agent.api.steps import Step
from agent.api.tasks import start_task
from agent.api.unreadable import format_partial_config, read_or_substitute
from agent.core.caller import Role, current_caller
from agent.guests.vm.model import CloudInitChange, SetRequest
from agent.guests.vm.operations import change_vm_settings
from agent.runtime.dispatch.router import call


class ReadParameters(VmParameters):
    """The settings to read."""

    current: Flag = Field(
        False, description="Those that it runs with, not those of its next start."
    )


class ChangeParameters(VmParameters, VmOptions):
    """A change of the settings."""

    delete: Words = Field((), description="The keys to delete. A disk becomes an unused one.")
    revert: Words = Field((), description="The keys whose pending changes are discarded.")
    force: Flag = Field(False, description="Also erase the disks that `delete` names.")
    digest: str | None = Field(None, description="Refuse the change if the settings have changed.")
    skiplock: Literal["0"] = Field("0", description="Only 0.")


@route("GET", f"{VM_PATH}/config")
def read_config(params: ReadParameters) -> Config:
    """Read a VM's settings."""
    return read_or_substitute(
        lambda: format_config(read_vm(params), params.vmid, current=params.current),
        lambda reason: format_partial_config(find_guest(params.vmid, "vm", params.node), reason),
    )


@route("GET", f"{VM_PATH}/pending")
def read_pending(params: VmParameters) -> list[dict[str, object]]:
    """Read a VM's settings, with the changes that wait for a restart."""
    vm = read_vm(params)
    return list_pending(
        format_config(vm, params.vmid, current=True), format_config(vm, params.vmid)
    )


@route("PUT", f"{VM_PATH}/config", Role.ADMINISTRATOR)
def change_config(params: ChangeParameters) -> None:
    """Change a VM's settings, and wait for the change."""
    for operation, request in _translate(params):
        call(operation, request)


@route("POST", f"{VM_PATH}/config", Role.ADMINISTRATOR)
def start_config_change(params: ChangeParameters) -> str:
    """Change a VM's settings in a task."""
    return start_task("qmconfig", params.vmid, params.node, _translate(params))


def _translate(params: ChangeParameters) -> list[Step]:
    vm, texts = read_vm(params), collect_texts(params, VmOptions, params.delete)
    config = format_config(vm, params.vmid)
    check_digest(params.digest, str(config["digest"]))
    for name, keys in {"delete": params.delete, "revert": params.revert}.items():
        for key in keys:
            if not is_known_key(key):
                raise invalid(name, f"Slipway does not support the option {key[:40]}")
    current = format_config(vm, params.vmid, current=True) if params.revert else {}
    for key in params.revert:
        if key in texts or key.startswith("unused"):
            raise invalid("revert", f"{key} has no pending change that can be discarded here")
        if current.get(key) != config.get(key):
            texts[key] = str(current.get(key, ""))
    revision = vm.revision if params.digest else ""
    return translate_change(
        texts, vm, params.vmid, params.node, revision=revision, force=params.force
    )


@route("GET", f"{VM_PATH}/cloudinit")
def read_pending_cloud_init(params: VmParameters) -> list[dict[str, object]]:
    """Read a VM's cloud-init settings, with the changes that wait for a restart."""
    return [x for x in read_pending(params) if x["key"] in (*cloud_init_keys.KEYS, "cipassword")]


@route("PUT", f"{VM_PATH}/cloudinit", Role.ADMINISTRATOR)
def renew_cloud_init(params: VmParameters) -> None:
    """Copy the VM's snippets again. Each start writes the seed from the current settings."""
    vm = read_vm(params)
    snippets = vm.next.cloud_init.snippets if vm.next.cloud_init else {}
    is_permitted = current_caller().role >= Role.ADMINISTRATOR
    change = CloudInitChange(snippets=snippets if snippets and is_permitted else None)
    call(
        change_vm_settings, SetRequest(name=vm.name, cloud_init=change, dry_run=not change.snippets)
    )
