"""Copies a stopped VM's firmware state, which libvirt migrates only while the VM runs."""

from __future__ import annotations

from agent.cluster.network import libvirt
from agent.core.errors import SlipwayError
from agent.guest_model.firmware import state_files
from agent.guest_model.vm import Vm
from agent.node import hypervisor
from agent.node.upload import write_file_via_libvirt
from agent.ownership.firmware_state import read_unshared_firmware_files


def send_firmware(name: str, node: str) -> None:
    """Write the UEFI variables and TPM state of a VM of this node on another member.

    Raises SlipwayError if that member has such a VM, whose own state would be overwritten.
    """
    xml, there = hypervisor.read_definition(name), libvirt.member_uri(node)
    if not xml or name in hypervisor.list_active_vms():
        raise SlipwayError(f"this node has no stopped VM {name}", hint="slipway guest list")
    vm = Vm(xml)
    for other in hypervisor.list_domain_definitions(there):
        if other.name == name or Vm(other.xml).uuid == vm.uuid:
            domain = hypervisor.choose_vm_identifier(other.name, Vm(other.xml).uuid)
            raise SlipwayError(
                f"{node} already has the VM {other.name}, with the name or UUID of {name}",
                hint=f"if it is a leftover, run on {node}: virsh undefine --nvram {domain}",
            )
    files = state_files(vm)
    for part, content in read_unshared_firmware_files(vm).items():
        write_file_via_libvirt(there, files[part], content)
