"""The routes that migrate guests."""

from __future__ import annotations

from contextlib import suppress
from typing import Annotated, Literal

from pydantic import Field

from agent.api.lifecycle.guest import GuestParameters, Off, read_activity, refuse, start_guest_task
from agent.api.notices import NoEffect
from agent.api.parameters import Flag
from agent.api.qemu import options
from agent.api.qemu.device_keys import plan_trim
from agent.api.qemu.drives import format_volume
from agent.api.qemu.query import list_local_disks, read_vm
from agent.api.routing import route
from agent.api.steps import Step
from agent.api.tasks import start_task
from agent.api.volume_ids import STORAGE_NAME, resolve_disk_storage
from agent.core.caller import Role
from agent.core.errors import SlipwayError
from agent.core.field_types import NodeName
from agent.guests.container.migration import departure
from agent.guests.container.migration.operations import migrate_to_node
from agent.guests.vm.migration import operations as vms
from agent.guests.vm.model import VmQuery
from agent.guests.vm.operations import read_vm_configuration
from agent.runtime.dispatch.router import call


class MigrateParameters(GuestParameters):
    """The destination of a guest of either kind."""

    target: NodeName = Field(description="The destination node.")
    with_local_disks: Annotated[Flag, NoEffect("local disks are always copied", ("1",))] = Field(
        False, alias="with-local-disks", description="Local disks are copied in any case."
    )
    bwlimit: Off = Field(False, description="The cluster's limit for migrations applies.")


class VmParameters(MigrateParameters):
    """The destination of a VM."""

    type: Literal["qemu"] = "qemu"
    online: Flag = Field(False, description="Allow the live migration of a running VM.")
    force: Off = False
    migration_type: Literal["secure"] = "secure"
    targetstorage: Annotated[Literal["", "1"], NoEffect("each disk keeps its storage", ("1",))] = (
        "1"
    )


class ContainerParameters(MigrateParameters):
    """The destination of a container."""

    type: Literal["lxc"] = "lxc"
    online: Annotated[Flag, NoEffect("a container cannot migrate live", ("0",))] = False
    restart: Flag = Field(False, description="Allow the restart of a running container.")
    timeout: int | None = Field(
        None, ge=1, le=86400, description="The seconds that it has to shut down for the restart."
    )
    target_storage: str = Field(
        "1",
        alias="target-storage",
        pattern=f"^{STORAGE_NAME}$",
        description="The storage for its local disks; with 1, each keeps its storage.",
    )


class CheckParameters(options.VmParameters):
    """A migration that a client prepares."""

    target: NodeName | None = Field(None, description="The destination node.")


@route("GET", "/nodes/{node}/qemu/{vmid}/migrate")
def list_local_parts(params: CheckParameters) -> dict[str, object]:
    """List a VM's disks on local storages, and the node's devices that it uses."""
    vm, target = read_vm(params), params.target or params.node
    hardware = vm.next.hardware
    return {
        "running": int(vm.running),
        "local_disks": [
            {
                "volid": format_volume(each, params.vmid),
                "size": each.size_bytes or 0,
                "is_unused": int(each in vm.detached),
            }
            for each in list_local_disks(vm, params.node, target)
        ],
        "local_resources": [
            *(f"hostpci{number}" for number in range(len(hardware.pci))),
            *(f"usb{number}" for number in range(len(hardware.usb))),
        ],
    }


@route("POST", "/nodes/{node}/qemu/{vmid}/migrate", Role.OPERATOR)
def migrate_vm(params: VmParameters) -> str:
    """Migrate a VM to another node, with its local disks."""
    guest = params.find_guest()
    if not params.online and read_activity(guest).is_active:
        raise refuse(guest, "is running, so its migration needs online=1")
    request = vms.MigrateRequest(guest=guest.name, node=params.target)
    steps: list[Step] = [(vms.migrate_vm, request)]
    # A VM whose settings cannot be read can migrate nevertheless.
    with suppress(SlipwayError):
        steps += plan_trim(call(read_vm_configuration, VmQuery(name=guest.name)))
    return start_task("qmigrate", guest.vmid, guest.node, steps)


@route("POST", "/nodes/{node}/lxc/{vmid}/migrate", Role.OPERATOR)
def migrate_container(params: ContainerParameters) -> str:
    """Migrate a container to another node. A running container is restarted there."""
    guest, storage = params.find_guest(), None
    if not params.restart and read_activity(guest).is_active:
        raise refuse(guest, "is running and cannot migrate live, so it needs restart=1")
    if params.target_storage != "1":
        storage = resolve_disk_storage(
            "target-storage", params.target_storage, params.target, "rootdir"
        )
    request = departure.MigrateRequest(
        name=guest.name, node=params.target, storage=storage, timeout=params.timeout
    )
    return start_guest_task(guest, "migrate", (migrate_to_node, request))
