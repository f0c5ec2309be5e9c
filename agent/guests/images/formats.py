"""Identifies and verifies disk images that come from elsewhere.

qemu-img runs as root, and follows the file names in an image's header. It is therefore never left
to guess a format, and an image that names another file is rejected before its data is read.
"""

from __future__ import annotations

import json
import stat
import struct
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from uuid import UUID

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.text_encoding import decode_text

SECTOR_BYTES = 512
MAX_DISK_BYTES = 64 << 40
# The limits for qemu-img while it reads an image's header.
INFO_SECONDS = 120
INFO_MEMORY_BYTES = 2 << 30
# Each format's magic number, and its offset.
MAGIC_NUMBERS = {
    "qcow2": (0, b"QFI\xfb"),
    "vmdk": (0, b"KDMV"),
    "vhdx": (0, b"vhdxfile"),
    "vpc": (0, b"conectix"),  # codespell:ignore
    "vdi": (64, b"\x7f\x10\xda\xbe"),
}
COMPRESSED = "the file is compressed; decompress it first"
# Files that would otherwise pass as raw images.
UNSUPPORTED = {
    b"\x1f\x8b\x08": COMPRESSED,
    b"\xfd7zXZ\x00": COMPRESSED,
    b"\x28\xb5\x2f\xfd": COMPRESSED,
    b"BZh": COMPRESSED,
    b"PK\x03\x04": COMPRESSED,
    b"QED\x00": "the format QED is not supported",
    b"COWD": "the file is a VMware snapshot; delete the VM's snapshots first",
}
# The exit statuses of `qemu-img check`: consistent, leaked clusters, and a format without checks.
CHECK_PASSED = (0, 3, 63)
VHD_DIFFERENCING = 4
# Two types of GPT partition, and the attribute of the partition that SYSLINUX boots.
ESP = UUID("c12a7328-f81f-11d2-ba4b-00a0c93ec93b").bytes_le
BIOS_BOOT = UUID("21686148-6449-6e6f-744e-656564454649").bytes_le
LEGACY_BOOTABLE = 1 << 2
# The identifiers of ISO 9660 and UDF in the first volume descriptor.
ISO_OFFSET, ISO_MAGIC_NUMBERS = 0x8001, (b"CD001", b"BEA01")


class ImageError(SlipwayError):
    """An image is damaged, unsafe or of an unsupported format."""

    code = ErrorCode.INVALID


@dataclass(frozen=True)
class DiskImage:
    """A verified image that depends on no other file.

    Attributes:
        format: qemu-img's name of the format.
        size_bytes: The size of the disk as a guest sees it.
        part: The offset and length of the image, if it is only a part of the file.
    """

    path: Path
    format: str
    size_bytes: int
    part: tuple[int, int] | None = None

    @property
    def source(self) -> str:
        """The argument with which qemu-img opens the image, and no other file."""
        node: dict[str, object] = {"driver": "file", "filename": str(self.path)}
        if self.part:
            node = {"driver": "raw", "offset": self.part[0], "size": self.part[1], "file": node}
        return f"json:{json.dumps({'driver': self.format, 'file': node})}"


def inspect_image(path: Path, part: tuple[int, int] | None = None, name: str = "") -> DiskImage:
    """Identify and verify a disk image. Raises ImageError or OSError.

    `part` is as in DiskImage, and `name` replaces the path in errors.
    """
    where = name or str(path)
    offset, length = part or (0, require_regular_file(path))
    with path.open("rb") as file:
        file.seek(offset)
        head = file.read(min(length, SECTOR_BYTES))
        file.seek(offset + max(0, length - SECTOR_BYTES))
        tail = file.read(SECTOR_BYTES)
    image_format = _identify_format(head, where)
    if image_format == "raw":
        if not length or length % SECTOR_BYTES:
            raise ImageError("the file is not a disk image, or it is truncated", where=where)
        if tail.startswith(MAGIC_NUMBERS["vpc"][1]):
            # A fixed VHD is a raw image with a footer.
            length -= SECTOR_BYTES
            part = (offset, length)
        return _require_size(DiskImage(path, "raw", length, part), where)
    if image_format == "vdi" and length < _measure_vdi(head):
        raise ImageError("the image is truncated", where=where)
    # QEMU reads whole sectors; a tar archive pads its members to them.
    padded = part and (offset, length + -length % SECTOR_BYTES)
    return verify_image(DiskImage(path, image_format, 0, padded), where)


def verify_image(image: DiskImage, where: str) -> DiskImage:
    """Verify an image whose format is known, and return it with its size. Raises ImageError."""
    info = _read_info(image, where)
    _require_self_contained(info, where)
    image = _require_size(replace(image, size_bytes=info["virtual-size"]), where)
    checked = run(["qemu-img", "check", image.source], check=False)
    if checked.status not in CHECK_PASSED:
        reason = (checked.stderr or checked.stdout).strip().partition("\n")[0]
        raise ImageError("the image is damaged or truncated", where=where, hint=reason)
    return image


def require_regular_file(path: Path) -> int:
    """Return a file's size. Raises ImageError if it is missing, or a device, pipe or directory."""
    try:
        status = path.stat()
    except FileNotFoundError:
        raise ImageError(
            "the file does not exist", where=str(path), code=ErrorCode.NOT_FOUND
        ) from None
    if not stat.S_ISREG(status.st_mode):
        raise ImageError("it is not a regular file", where=str(path))
    return status.st_size


def is_iso(path: Path) -> bool:
    """Return whether the file is the image of a CD or DVD."""
    with path.open("rb") as file:
        file.seek(ISO_OFFSET)
        return file.read(5) in ISO_MAGIC_NUMBERS


def read_format(path: Path) -> str:
    """Return the format that a file's header shows, without verifying the file."""
    with path.open("rb") as file:
        return _match_format(file.read(SECTOR_BYTES))


def _match_format(head: bytes) -> str:
    found = (name for name, (at, magic) in MAGIC_NUMBERS.items() if head.startswith(magic, at))
    return next(found, "raw")


def is_vmdk_descriptor(head: bytes) -> bool:
    """Return whether a file that begins like this is a list of a VMDK's files."""
    if head.startswith(MAGIC_NUMBERS["vmdk"][1]):
        # QEMU takes a sparse VMDK without a capacity for a descriptor.
        return not any(head[12:20])
    return decode_text(head, "replace").lstrip().startswith("# Disk DescriptorFile")


def needs_uefi(image: DiskImage) -> bool:
    """Return whether the disk has a GPT, and nothing from which a BIOS could boot it."""
    with TemporaryDirectory(prefix="slipway-") as folder:
        copy = Path(folder, "sectors")
        run(
            ["qemu-img", "dd", f"bs={SECTOR_BYTES}", "count=34", f"if={image.source}", f"of={copy}"]
        )
        sectors = copy.read_bytes()
    if not sectors.startswith(b"EFI PART", SECTOR_BYTES):
        return False
    entries = [sectors[at : at + 128] for at in range(2 * SECTOR_BYTES, len(sectors), 128)]
    types = {entry[:16] for entry in entries}
    has_bios_loader = BIOS_BOOT in types or any(entry[48] & LEGACY_BOOTABLE for entry in entries)
    # Windows writes boot code also to disks that only UEFI can boot.
    return not any(sectors[:440]) or (ESP in types and not has_bios_loader)


def _identify_format(head: bytes, where: str) -> str:
    for magic, reason in UNSUPPORTED.items():
        if head.startswith(magic):
            raise ImageError(reason, where=where)
    image_format = _match_format(head)
    if is_vmdk_descriptor(head):
        raise ImageError("the file is a VMDK descriptor, which names other files", where=where)
    # QEMU ignores the parent of a differencing VHD, so most of the disk would be missing.
    if image_format == "vpc" and int.from_bytes(head[60:64], "big") == VHD_DIFFERENCING:
        raise ImageError("the image has a backing file; merge the two first", where=where)
    return image_format


def _measure_vdi(head: bytes) -> int:
    """Return the size that a VDI file must have; QEMU would read missing blocks as zeros."""
    start, block_bytes, blocks = struct.unpack_from("<I28xI8xI", head.ljust(SECTOR_BYTES), 0x158)
    return int(start + block_bytes * blocks)


def _read_info(image: DiskImage, where: str) -> dict[str, Any]:
    limited = ["prlimit", f"--as={INFO_MEMORY_BYTES}", "qemu-img", "info", "--output=json"]
    result = run([*limited, image.source], check=False, timeout=INFO_SECONDS)
    if result.status != 0:
        reason = result.stderr.strip().rpartition("}': ")[2]
        raise ImageError("the image is damaged, truncated or in use", where=where, hint=reason)
    info: dict[str, Any] = json.loads(result.stdout)
    return info


def _require_self_contained(info: dict[str, Any], where: str) -> None:
    details = info.get("format-specific", {}).get("data", {})
    if "backing-filename" in info or "data-file" in details:
        raise ImageError(
            "the image names a backing or data file",
            where=where,
            hint="merge them on the system that they come from: qemu-img convert -O qcow2 OLD NEW",
        )
    if info.get("encrypted"):
        raise ImageError("the image is encrypted", where=where)


def _require_size(image: DiskImage, where: str) -> DiskImage:
    if not 0 < image.size_bytes <= MAX_DISK_BYTES:
        raise ImageError(
            f"the disk is empty or larger than {MAX_DISK_BYTES >> 40} TiB", where=where
        )
    return image
