"""A VM whose disks are image files: from an OVF or VMX file, or a bare disk image."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain
from urllib.parse import unquote

from agent.core.command_plan import Command
from agent.guests.images.compression import GZIP_MAGIC
from agent.guests.images.formats import DiskImage, needs_uefi
from agent.importing import ovf, vmx
from agent.importing.bundle import MAX_MEMBERS, Bundle, Member, Scratch
from agent.importing.hardware import Attachment, attach_drives
from agent.importing.model import Drive, ForeignVm, Nic, SourceError
from agent.importing.vmdk import open_disk
from agent.storage.volumes.meters import meter_reading
from agent.storage.volumes.model import Image, Volume

# Images in these formats come from KVM, so their systems have virtio drivers.
KVM_FORMATS = ("qcow2", "raw")
# The NIC of a system that has no virtio drivers, by the bus of its disk.
PLAIN_NICS = {"sata": "e1000e", "ide": "rtl8139"}
BARE_MEMORY_MIB, BARE_CORES = 2048, 2


@dataclass(frozen=True)
class Choices:
    """What the user has chosen instead of the source; see `ImportRequest`."""

    system: str = ""
    bus: str = ""
    firmware: str = ""


@dataclass(frozen=True)
class ImageSource:
    """A VM, and the verified image for each of its disks' contents."""

    vm: ForeignVm
    images: Mapping[str, DiskImage]

    def plan_disks(self, disks: Sequence[tuple[Drive, Volume]]) -> Iterator[Command]:
        """Plan to create the volumes with the disks' data."""
        for drive, volume in disks:
            if not drive.content:
                yield from volume.plan_allocate(drive.size_bytes)
                continue
            image = self.images[drive.content]
            size = max(drive.size_bytes, image.size_bytes)
            for step in volume.plan_fill(Image(image.source, ""), size):
                is_copy = step.argv[:2] == ("qemu-img", "convert")
                length = image.part[1] if image.part else 0
                yield (
                    meter_reading(step, f"Writing {volume}", image.path, length=length)
                    if is_copy
                    else step
                )

    def read_state(self) -> dict[str, bytes]:
        """Return no firmware state: that of other hypervisors cannot be converted."""
        return {}


def open_ovf(descriptor: Member, bundle: Bundle, scratch: Scratch, choices: Choices) -> ImageSource:
    """Read an OVF package, and verify its files. Raises SlipwayError or OSError."""
    vm, files = ovf.describe_vm(
        descriptor.read_start(), choices.system, choices.bus, choices.firmware
    )
    bundle.verify_manifest(f"{descriptor.name.rpartition('.')[0]}.mf")
    images = {}
    for key in dict.fromkeys(disk.content for disk in vm.disks if disk.content):
        file = files[key]
        member = _join_chunks(file, bundle, scratch)
        is_short = member.length < file.size
        if file.is_compressed or member.read_start(3) == GZIP_MAGIC:
            member, is_short = scratch.decompress(member), False
        images[key] = open_disk(member, bundle, scratch)
        # The other formats have been verified by their own tables.
        if is_short and images[key].format == "raw":
            raise SourceError(f"{file.name!r} is truncated: it should have {file.size} bytes")
        if is_short:
            vm.warnings.append(f"{file.name!r} is intact, but smaller than the OVF file states.")
    return _complete(vm, images)


def _join_chunks(file: ovf.FileReference, bundle: Bundle, scratch: Scratch) -> Member:
    if not file.chunk_size:
        return bundle.search(file.name) or bundle.find(unquote(file.name))
    chunks = [bundle.find(f"{file.name}.{0:09}")]
    while len(chunks) < MAX_MEMBERS and (chunk := bundle.search(f"{file.name}.{len(chunks):09}")):
        chunks.append(chunk)
    return scratch.store(file.name, chain.from_iterable(x.read_chunks() for x in chunks))


def open_vmx(file: Member, bundle: Bundle, scratch: Scratch, choices: Choices) -> ImageSource:
    """Read a VMX file, and verify its disks. Raises SlipwayError or OSError."""
    vm = vmx.describe_vm(file.read_start(), choices.bus, choices.firmware)
    images = {x.content: open_disk(bundle.find(x.content), bundle, scratch) for x in vm.disks}
    return _complete(vm, images)


def open_bare_disk(file: Member, bundle: Bundle, scratch: Scratch, choices: Choices) -> ImageSource:
    """Verify a disk image, and choose hardware for it. Raises SlipwayError or OSError."""
    image = open_disk(file, bundle, scratch)
    is_from_kvm = image.format in KVM_FORMATS and not image.part
    bus = choices.bus or ("virtio" if is_from_kvm else "sata")
    vm = ForeignVm(memory_mib=BARE_MEMORY_MIB, cores=BARE_CORES, has_agent=bus not in PLAIN_NICS)
    vm.has_uefi = choices.firmware == "uefi" if choices.firmware else needs_uefi(image)
    attach_drives(vm, [Attachment("sata", 0, 0, Drive(bus="sata", content=file.name))], bus)
    vm.nics = [Nic(name="net0", network="", model=PLAIN_NICS.get(bus, "virtio"))]
    vm.warnings.append(
        f"A disk image has no settings, so the VM has {BARE_CORES} cores, {BARE_MEMORY_MIB} MiB of "
        f"RAM, {'UEFI' if vm.has_uefi else 'a BIOS'} and a disk on the {bus} bus."
    )
    return _complete(vm, {file.name: image})


def _complete(vm: ForeignVm, images: Mapping[str, DiskImage]) -> ImageSource:
    # Some cloud images do not boot without a serial port.
    vm.serial_ports = vm.serial_ports or [0]
    vm.has_balloon = not vm.is_windows
    return ImageSource(vm, images)
