"""Identifies the file to import by its content, and opens it."""

from __future__ import annotations

import re
from pathlib import Path

from agent.core.text_encoding import decode_text
from agent.guests.images.compression import find_decompressor
from agent.guests.images.formats import is_iso, is_vmdk_descriptor, require_regular_file
from agent.importing import image_source, vma
from agent.importing.bundle import Bundle, Scratch, describe_file, open_ova
from agent.importing.container_source import ContainerSource, read_container_archive
from agent.importing.image_source import Choices, ImageSource
from agent.importing.model import SourceError, make_guest_name
from agent.importing.streams import open_decompressed
from agent.importing.vma_source import VmaSource

HEAD_BYTES = 1 << 16
TAR_MAGIC, TAR_MAGIC_OFFSET = b"ustar", 257
VMX_LINE = r"(?im)^[ \t]*(\.encoding|config\.version|virtualhw\.version|memsize)[ \t]*="
PROXMOX_LINE = r"(?m)^(arch|boot|bootdisk|cores|machine|memory|ostype|rootfs|smbios1):"
SUFFIXES = r"(\.(vma|tar|tgz|ova|ovf|vmx|qcow2|raw|img|vmdk|vhdx?|vdi|zst|gz|lzo|xz))+$"

VmSource = VmaSource | ImageSource


def open_source(path: Path, scratch: Scratch, choices: Choices) -> VmSource | ContainerSource:
    """Read the guest in a file. Raises SlipwayError or OSError."""
    require_regular_file(path)
    with open_decompressed(path) as stream:
        head = stream.read(HEAD_BYTES)
    is_tar = head.startswith(TAR_MAGIC, TAR_MAGIC_OFFSET)
    is_vma = head.startswith(vma.MAGIC)
    backup = VmaSource(path) if is_vma else read_container_archive(path) if is_tar else None
    if backup:
        if choices != Choices():
            raise SourceError("--system, --disk-bus and --firmware do not apply to a backup")
        return backup
    file = describe_file(path)
    if find_decompressor(path):
        file = scratch.decompress(file)
    if is_tar:
        bundle, descriptor = open_ova(file.path)
        return image_source.open_ovf(descriptor, bundle, scratch, choices)
    bundle, text = Bundle(path.parent), decode_text(head, "replace").rstrip("\0")
    if "\0" not in text and not is_vmdk_descriptor(head):
        if text.lstrip().startswith("<"):
            return image_source.open_ovf(file, bundle, scratch, choices)
        if re.search(VMX_LINE, text):
            return image_source.open_vmx(file, bundle, scratch, choices)
        if re.search(PROXMOX_LINE, text):
            raise SourceError(
                "the file is a Proxmox VE configuration, which has no disks",
                hint="create a backup on Proxmox VE with vzdump, and import that",
            )
    if is_iso(file.path):
        raise SourceError(
            "the file is an ISO", hint="install from it with: slipway vm create --iso"
        )
    return image_source.open_bare_disk(file, bundle, scratch, choices)


def derive_name(path: Path) -> str:
    """Return a name for a guest whose source has none."""
    if match := re.match("vzdump-(qemu|lxc)-([0-9]{1,9})-", path.name):
        return f"{'vm' if match[1] == 'qemu' else 'ct'}-{match[2]}"
    return make_guest_name(re.sub(SUFFIXES, "", path.name, flags=re.IGNORECASE)) or "imported"
