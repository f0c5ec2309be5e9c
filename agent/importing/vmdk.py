"""Opens the disk images of a bundle, including VMDK descriptors, which name further files."""

from __future__ import annotations

import re

from agent.guests.images.formats import (
    MAGIC_NUMBERS,
    SECTOR_BYTES,
    DiskImage,
    inspect_image,
    is_vmdk_descriptor,
    verify_image,
)
from agent.importing.bundle import Bundle, Member, Scratch
from agent.importing.model import SourceError
from agent.importing.settings import decode_configuration, split_lines

MAX_EXTENTS = 1000
# Access, sectors, type, file name, offset in sectors.
EXTENT_LINE = r'(?:RW|RDONLY) +([0-9]{1,15}) +(\w+) +"([^"]+)"(?: +([0-9]{1,15}))?'
FLAT_TYPES = ("FLAT", "VMFS")
HEADER = '# Disk DescriptorFile\nversion=1\nCID=1\nparentCID=ffffffff\ncreateType="vmfs"\n'


def open_disk(member: Member, bundle: Bundle, scratch: Scratch) -> DiskImage:
    """Verify a disk image and the extents that it names. Raises SlipwayError or OSError.

    qemu-img never sees a descriptor of the source, but a new one that names verified files.
    """
    if not is_vmdk_descriptor(member.read_start(SECTOR_BYTES)):
        return inspect_image(member.path, member.part, member.name)
    folder, lines = scratch.make_directory(), []
    for number, (sectors, kind, name, offset) in enumerate(parse_descriptor(member.read_start())):
        extent = bundle.find(name)
        if kind == "FLAT" and extent.length < (offset + sectors) * SECTOR_BYTES:
            raise SourceError(f"{name!r} is truncated")
        head = extent.read_start(SECTOR_BYTES)
        is_sparse = head.startswith(MAGIC_NUMBERS["vmdk"][1]) and not is_vmdk_descriptor(head)
        if kind == "SPARSE" and not is_sparse:
            raise SourceError(f"{name!r} is not a sparse VMDK extent")
        if extent.part:
            extent = scratch.store(name, extent.read_chunks())
        link = folder / str(number)
        link.symlink_to(extent.path)
        start = f" {offset}" if kind == "FLAT" else ""
        lines.append(f'RW {sectors} {kind} "{link}"{start}\n')
    (folder / "disk.vmdk").write_text(HEADER + "".join(lines))
    return verify_image(DiskImage(folder / "disk.vmdk", "vmdk", 0), member.name)


def parse_descriptor(data: bytes) -> list[tuple[int, str, str, int]]:
    """Return the sectors, type (FLAT or SPARSE), file and offset of each extent.

    Raises SourceError.
    """
    extents = []
    for line in split_lines(decode_configuration(data).replace("\0", "")):
        if re.match(r"parentFileNameHint|parentCID *= *(?! |ffffffff)", line, re.IGNORECASE):
            raise SourceError(
                "the disk is a snapshot or a linked clone, so it has a backing file",
                hint="delete the VM's snapshots in VMware, or export the VM as OVF",
            )
        if line.startswith(("RW", "RDONLY", "NOACCESS")):
            match = re.fullmatch(EXTENT_LINE, line)
            if not match or match[2] not in (*FLAT_TYPES, "SPARSE"):
                raise SourceError(f"the VMDK has an unsupported extent: {line[:100]!r}")
            kind = "FLAT" if match[2] in FLAT_TYPES else "SPARSE"
            extents.append((int(match[1]), kind, match[3], int(match[4] or 0)))
    if not 0 < len(extents) <= MAX_EXTENTS:
        raise SourceError(f"a VMDK descriptor needs 1 to {MAX_EXTENTS} extents")
    return extents
