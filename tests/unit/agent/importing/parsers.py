"""Every parser of the import as a function of bytes, for the property tests and the fuzzer."""

import io
from contextlib import suppress

from agent.core.errors import SlipwayError
from agent.guest_model.parts import DeviceKind
from agent.importing import domain, firmware, ovf, proxmox_container, proxmox_vm, vmdk, vmx
from agent.importing.streams import read_members
from agent.importing.vma import VmaReader
from agent.storage.sources import DeviceSource
from tests import foreign_guests as samples

UUID = "11111111-2222-4333-8444-555555555555"


def render(vm, has_kvm=False):
    vm.name, vm.uuid = vm.name or "guest", vm.uuid or UUID
    for nic in vm.nics:
        nic.network = "vmbr0"
    sources = [DeviceSource(f"/volumes/{n}", format="qcow2") for n, _ in enumerate(vm.disks)]
    definition = domain.render_definition(vm, sources, has_kvm=has_kvm)
    named = [part for part in definition.parts if part.source and part.source.path]
    assert [part.source.path for part in named if part.kind is DeviceKind.DISK] == [
        x.path for x in sources
    ]
    assert all(
        part.source.path.startswith(("/volumes/", "/usr/share/OVMF/", "/dev/urandom"))
        for part in named
    )
    assert all(text.isprintable() for text in (*vm.left_out, *vm.warnings))
    return definition


def read_vma(data):
    for device, offset, part in VmaReader(io.BytesIO(data)).read_data():
        assert offset + len(part) <= device.size_bytes


DEVICES = {"drive-scsi0": 1 << 20, "drive-virtio1": 1 << 20, "drive-ide0": 1 << 20}
NIC = samples.make_ovf_item(5, 10, Address="00:50:56:00:00:04", Connection="lan")
# Each parser, with a valid input.
PARSERS = {
    "vm": (
        lambda data: render(proxmox_vm.describe_vm(data, DEVICES)[0]),
        samples.PROXMOX_VM.encode(),
    ),
    "container": (
        lambda data: proxmox_container.describe_container(data, 0),
        samples.PROXMOX_CONTAINER.encode(),
    ),
    "vmx": (lambda data: render(vmx.describe_vm(data)), samples.VMX.encode()),
    "ovf": (
        lambda data: render(ovf.describe_vm(data)[0]),
        samples.make_ovf("a", hardware=NIC).encode(),
    ),
    "vmdk": (vmdk.parse_descriptor, b'# Disk DescriptorFile\nRW 8 FLAT "a" 0\nRW 8 SPARSE "b"\n'),
    "vma": (read_vma, samples.make_vma("", {"a": b"x" * 512})),
    "tar": (
        lambda data: list(read_members(io.BytesIO(data))),
        samples.make_tar({"a" * 200: b"x"})[:3584],
    ),
    "tpm": (firmware.extract_tpm_state, b"nilmptws\1\0\xc0\0\x14\0\0\0\2\0\0\0ab"),
}


def try_parser(name, data):
    """Any input ends in a result that names no file of the node, or in an error for the user."""
    with suppress(SlipwayError):
        PARSERS[name][0](data)
