"""A VM in a VMA archive, whose disks are written to their volumes in one pass."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path

from agent.core.command_plan import Command, plan_described_call
from agent.guest_model.firmware import MAX_BYTES
from agent.guests.images.formats import MAX_DISK_BYTES
from agent.importing import firmware, proxmox_vm
from agent.importing.model import Drive, SourceError
from agent.importing.streams import open_decompressed
from agent.importing.vma import MEMORY_DEVICE, VmaReader
from agent.storage.volumes.model import Image, Volume
from agent.storage.volumes.nbd import open_image

CONFIG_FILE, FIREWALL_FILE = "qemu-server.conf", "qemu-server.fw"
VARIABLES_KEY, TPM_KEY = "efidisk0", "tpmstate0"


class VmaSource:
    """Reads the archive's header at once, and its data when the plan runs. Raises SourceError."""

    def __init__(self, path: Path) -> None:
        self._path = path
        with open_decompressed(path) as stream:
            archive = VmaReader(stream)
        self._header = archive.files, archive.devices
        if CONFIG_FILE not in archive.files:
            raise SourceError("the archive has no VM configuration")
        sizes = {device.name: device.size_bytes for device in archive.devices.values()}
        self.vm, mapped = proxmox_vm.describe_vm(archive.files[CONFIG_FILE], sizes)
        if not all(0 < disk.size_bytes <= MAX_DISK_BYTES for disk in self.vm.disks):
            raise SourceError(f"a disk is empty or larger than {MAX_DISK_BYTES >> 40} TiB")
        self._state_devices = [mapped.get(key, "") for key in (VARIABLES_KEY, TPM_KEY)]
        self._state = {
            name: bytearray(min(sizes.get(name, 0), MAX_BYTES)) for name in self._state_devices
        }
        unused = sizes.keys() - self._state.keys() - {disk.content for disk in self.vm.disks}
        self.vm.left_out += (
            "the saved memory" if name == MEMORY_DEVICE else f"the archive's device {name}"
            for name in sorted(unused)
        )
        self.vm.firewall = archive.files.get(FIREWALL_FILE, b"")
        others = (name for name in archive.files if name not in (CONFIG_FILE, FIREWALL_FILE))
        self.vm.left_out += (f"the archive's file {name}" for name in others)

    def plan_disks(self, disks: Sequence[tuple[Drive, Volume]]) -> Iterator[Command]:
        """Plan to create the volumes with the disks' data."""
        for drive, volume in disks:
            yield from volume.plan_allocate(drive.size_bytes)
        images = {drive.content: volume.image for drive, volume in disks}
        description = f"extract {self._path} to {', '.join(str(volume) for _, volume in disks)}"
        extract = plan_described_call(lambda: self.extract(images), description)
        # An archive has no blocks of zeros. Its headers and saved RAM are not written to the disks.
        size = min(self._path.stat().st_size // 2, sum(drive.size_bytes for drive, _ in disks))
        yield disks[0][1].destination.guard(extract, size) if disks else extract

    def extract(self, images: Mapping[str, Image]) -> None:
        """Write the devices with these names to images that read as zeros."""
        with ExitStack() as stack:
            writers = {
                name: stack.enter_context(open_image(x, writable=True))
                for name, x in images.items()
            }
            with open_decompressed(self._path) as stream:
                archive = VmaReader(stream)
                if (archive.files, archive.devices) != self._header:
                    raise SourceError("the file has changed during the import")
                for device, offset, data in archive.read_data():
                    if device.name in writers:
                        writers[device.name].write(data, offset)
                    elif offset + len(data) <= len(self._state.get(device.name, b"")):
                        self._state[device.name][offset : offset + len(data)] = data

    def read_state(self) -> dict[str, bytes]:
        """Return the firmware state, after the disks have been written."""
        variables, tpm = (bytes(self._state[name]) for name in self._state_devices)
        return firmware.convert_state(self.vm, variables, tpm)
