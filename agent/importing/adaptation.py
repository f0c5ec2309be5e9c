"""Fits an imported guest to this node and cluster: its identity, bridges, machine type and CPU."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from uuid import uuid4

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.core.process import run
from agent.guest_model.capabilities import parse_machine_types
from agent.guest_model.lxc import query as containers
from agent.guests.networking import DEFAULT_BRIDGE, provide_vlan
from agent.guests.numbers.operations import list_used_numbers
from agent.importing.domain import CPU_MODES
from agent.importing.model import ForeignGuest, ForeignVm
from agent.importing.request import ImportRequest
from agent.node import config
from agent.node.hypervisor import VIRSH
from agent.ownership import query as definitions
from agent.ownership.keys import definition_copy_path, format_guest_key


def assign_identity(guest: ForeignGuest, *, is_copy: bool) -> None:
    """Give a copy new MAC addresses and a new UUID, and a VM without a UUID its first."""
    for nic in guest.nics if is_copy else ():
        nic.mac = ""
    if isinstance(guest, ForeignVm) and (is_copy or not guest.uuid):
        guest.uuid = str(uuid4())


def separate_from_original(guest: ForeignGuest, request: ImportRequest) -> None:
    """The original may still run, so nothing may bring its addresses to the network unasked."""
    kind = "vm" if isinstance(guest, ForeignVm) else "container"
    if guest.start_at_boot and not request.start_at_boot:
        guest.warnings.append(
            "It does not start at boot. When the original is retired, run: "
            f"slipway {kind} set {guest.name} --start-at-boot"
        )
    guest.start_at_boot = request.start_at_boot
    guest.is_disconnected = request.new_identity and not request.connect


def assign_number(guest: ForeignGuest, request: ImportRequest) -> None:
    """Give the guest the requested VMID, or else its own if that is free and it is no copy."""
    named = re.match(r"vzdump-(?:qemu|lxc)-([1-9][0-9]{2,8})-", request.file.name)
    own = 0 if request.new_identity else int(named[1]) if named else guest.number
    if own and not request.number and own in list_used_numbers(Request()):
        guest.warnings.append(f"The VMID {own} is in use, so the guest gets another.")
        own = 0
    guest.number = request.number or own


def check_identity_unused(guest: ForeignGuest) -> None:
    """Raise SlipwayError if a guest of the cluster has the UUID or one of the MAC addresses."""
    wanted = {nic.mac: "MAC address" for nic in guest.nics if nic.mac}
    if isinstance(guest, ForeignVm):
        wanted[guest.uuid] = "UUID"
    copies = {key: definition_copy_path(key).read_text() for key in definitions.read_copy_digests()}
    for key, text in (copies | dict(definitions.read_local_definitions())).items():
        for value, kind in wanted.items():
            if value in text.lower():
                raise SlipwayError(
                    f"the guest {format_guest_key(key)} already has the {kind} {value}",
                    hint="to import a copy with a new identity, add: --as NAME",
                    code=ErrorCode.CONFLICT,
                )


def map_networks(guest: ForeignGuest, mapping: Mapping[str, str], *, are_bridges: bool) -> None:
    """Connect each NIC to a bridge of this node. Raises SlipwayError.

    `mapping` is as in `ImportRequest.bridges`. Unless the source's networks `are_bridges`, its only
    network becomes the management bridge by default.
    """
    bridges, networks = containers.list_bridges(), {nic.network for nic in guest.nics}
    vlans = {f"{nic.network}.{nic.vlan}" for nic in guest.nics if nic.vlan}
    if unknown := sorted(mapping.keys() - networks - vlans - {""}):
        raise SlipwayError(
            f"the guest has no NIC on {unknown[0]!r}",
            hint=f"its networks are: {', '.join(map(repr, sorted(networks | vlans))) or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )
    for nic in guest.nics:
        old = nic.network
        if nic.vlan and f"{old}.{nic.vlan}" in mapping:
            nic.network, nic.vlan = mapping[f"{old}.{nic.vlan}"], 0
        elif old in mapping or "" in mapping:
            nic.network = mapping[old if old in mapping else ""]
        elif old not in bridges and not are_bridges and len(networks) == 1:
            # An adopted host's management interface is no bridge.
            management = config.load().management_interface
            nic.network = management if management in bridges else DEFAULT_BRIDGE
            guest.warnings.append(f"{nic.name} is connected to {nic.network}; see --bridge.")
        if nic.network not in bridges:
            option = shlex.quote(f"{old}=BRIDGE") if old else "BRIDGE"
            raise SlipwayError(
                f"this node has no bridge {nic.network!r} for {nic.name}",
                hint=f"choose one of {', '.join(bridges) or 'its bridges'} with: --bridge {option}",
                code=ErrorCode.NOT_FOUND,
            )
        try:
            nic.network, nic.vlan = provide_vlan(nic.network, nic.vlan)
        except SlipwayError as error:
            hint = f"{error.hint} To use the VLAN's own bridge: --bridge {old}.{nic.vlan}=BRIDGE"
            raise SlipwayError(error.message, hint=hint, code=error.code) from None


def adapt_to_hypervisor(vm: ForeignVm) -> bool:
    """Replace a machine version or CPU model that QEMU lacks. Returns whether the node has KVM."""
    machines, has_kvm = parse_machine_types(run([*VIRSH, "capabilities"]).stdout)
    names = " ".join(machines)
    known = [(int(a), int(b)) for a, b in re.findall(rf"pc-{vm.chipset}-(\d+)\.(\d+)", names)]
    if (old := vm.machine_version) and known and old not in known:
        new = vm.machine_version = max((each for each in known if each < old), default=min(known))
        vm.warnings.append(
            f"QEMU has no machine version {old[0]}.{old[1]}, so it is {new[0]}.{new[1]}."
        )
    if vm.cpu_model not in CPU_MODES:
        if vm.cpu_model not in run([*VIRSH, "cpu-models", "x86_64"]).stdout.split():
            vm.left_out.append(f"the CPU type {vm.cpu_model}")
            vm.cpu_model = ""
    return has_kvm
