"""Describes a VM."""

from __future__ import annotations

import re
from contextlib import suppress

from agent.cluster.names import local_node_name
from agent.core.errors import CommandTimeout
from agent.core.model import LenientModel
from agent.core.process import run
from agent.guest_model.cloud_init import OWN_FILES, CloudInit, read_cloud_init
from agent.guest_model.devices import Devices, read_devices
from agent.guest_model.disks import has_connected_agent
from agent.guest_model.hardware import Hardware, read_display_port, read_hardware
from agent.guest_model.metadata import GuestMetadata, read_metadata
from agent.guest_model.nics import Nic, list_nics
from agent.guest_model.vm import Vm
from agent.guests.model import GuestPowerState
from agent.guests.pending import PendingChange
from agent.guests.vm.definition import VmState
from agent.guests.vm.pending import list_disk_sources, list_pending_changes
from agent.node import hypervisor

AGENT_SECONDS = 6
MAX_ADDRESSES = 64
HIDDEN = "***"


class VmDetails(LenientModel):
    """A VM's state, and the settings of its next start.

    Attributes:
        disks: The source of each disk, by target.
        cloud_init: Its password's hash and the user's own files are replaced with HIDDEN.
        addresses: The IP addresses that the guest agent reports.
        display_port: The port of its VNC or SPICE server on its node; 0 if it has none now.
    """

    name: str
    uuid: str
    node: str
    state: GuestPowerState
    ha_managed: bool
    start_at_boot: bool
    metadata: GuestMetadata
    hardware: Hardware
    devices: Devices
    disks: dict[str, str]
    nics: tuple[Nic, ...]
    cloud_init: CloudInit | None
    addresses: tuple[str, ...]
    display_port: int
    pending: tuple[PendingChange, ...]
    hibernated: bool = False


def describe_vm(vm: VmState) -> VmDetails:
    """Read everything that `slipway vm show` prints."""
    status = hypervisor.read_vm_status(vm.name)
    return VmDetails(
        name=vm.name,
        uuid=vm.stored.uuid,
        node=local_node_name(),
        state=status.state if status else "stopped",
        ha_managed=bool(vm.resource),
        start_at_boot=bool(status and status.autostart),
        metadata=read_metadata(vm.stored),
        hardware=read_hardware(vm.stored),
        devices=read_devices(vm.stored),
        disks=list_disk_sources(vm.stored),
        nics=list_nics(vm.stored),
        cloud_init=read_masked_cloud_init(vm.stored),
        addresses=_read_addresses(vm.running) if vm.running else (),
        display_port=read_display_port(vm.running) if vm.running else 0,
        pending=list_pending_changes(vm),
        hibernated=hypervisor.is_hibernated(vm.name),
    )


def read_masked_cloud_init(vm: Vm) -> CloudInit | None:
    """Return the VM's cloud-init settings, with HIDDEN in place of its secrets."""
    if config := read_cloud_init(vm):
        secrets = ("password_hash", *OWN_FILES.values())
        hidden = {key: HIDDEN for key in secrets if getattr(config, key)}
        return config.model_copy(update=hidden)
    return None


def _read_addresses(running: Vm) -> tuple[str, ...]:
    """The guest chooses the agent's answer, so only what looks like an address is returned."""
    if not has_connected_agent(running):
        return ()
    argv = hypervisor.make_vm_argv("domifaddr", running.name, "--source", "agent")
    with suppress(CommandTimeout):
        table = run(argv, check=False, timeout=AGENT_SECONDS).stdout
        found = re.findall(r"\sipv[46]\s+([0-9a-f.:]{2,45})/\d+", table)
        routed = (x for x in found if not x.startswith(("127.", "fe80:")) and x != "::1")
        return tuple(routed)[:MAX_ADDRESSES]
    return ()
