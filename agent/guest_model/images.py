"""Reads backing files from disk image headers, because a stopped VM's definition omits them."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterator
from pathlib import Path

from agent.core.process import run
from agent.guest_model.parts import DeviceKind, DeviceOrSetting
from agent.guest_model.vm import DRIVES, Vm
from agent.storage.sources import DeviceSource

# libvirt has the same limit.
MAX_CHAIN = 200
TIMEOUT_SECONDS = 60
QCOW, QCOW_DATA_FILE = b"QFI\xfb", 1 << 2
# The other formats that can name a backing file: QED, and VMDK in its binary and textual forms.
OTHER_MAGIC, VMDK_DESCRIPTOR = (b"QED\0", b"KDMV", b"COWD"), b"version="
# QEMU detects a format from this much of a file.
PROBED_BYTES = 2048


def list_devices_with_backing_files(
    vm: Vm, locate: Callable[[DeviceSource], str]
) -> tuple[DeviceOrSetting, ...]:
    """Return the VM's parts, with the backing files that the headers of its images name.

    locate: returns the path of a source on this node, or nothing. Raises CommandTimeout.
    """
    found = list(vm.parts)
    known = {(part.name, str(part.source)) for part in vm.parts_of(DeviceKind.BACKING_FILE)}
    for drive in vm.parts_of(*DRIVES):
        # A raw disk has no header: what looks like one was written by the guest.
        if drive.source and drive.source.format not in ("", "raw"):
            for below in read_backing_chain(locate(drive.source), drive.source.format):
                if (drive.name, str(below)) not in known:
                    found.append(DeviceOrSetting(DeviceKind.BACKING_FILE, drive.name, below))
    return tuple(found)


def may_have_bases(path: str) -> bool:
    """Return False if a regular file's header shows that it depends on no other file."""
    try:
        with open(path, "rb", buffering=0) as file:
            header = file.read(PROBED_BYTES)
    except OSError:
        return True
    if not header.startswith(QCOW):
        return header.startswith(OTHER_MAGIC) or VMDK_DESCRIPTOR in header
    version, backing_offset, features = (
        int.from_bytes(header[start:end]) for start, end in ((4, 8), (8, 16), (72, 80))
    )
    return bool(backing_offset or (version >= 3 and features & QCOW_DATA_FILE))


def read_backing_chain(path: str, image_format: str = "") -> Iterator[DeviceSource]:
    """Yield the files that an image depends on, nearest first. Raises CommandTimeout.

    A file that is missing or unreadable is yielded, and ends the chain.
    """
    for _ in range(MAX_CHAIN):
        if image_format == "raw" or not path.startswith("/") or not Path(path).exists():
            return
        if Path(path).is_file() and not may_have_bases(path):
            return
        named = ("-f", image_format) if image_format else ()
        argv = ["qemu-img", "info", "--force-share", "--output=json", *named, path]
        answer = run(argv, check=False, timeout=TIMEOUT_SECONDS)
        if answer.status != 0:
            return
        image = json.loads(answer.stdout)
        if data := image.get("format-specific", {}).get("data", {}).get("data-file"):
            yield DeviceSource(os.path.join(os.path.dirname(path), data), format="raw")
        path = image.get("full-backing-filename") or image.get("backing-filename", "")
        image_format = image.get("backing-filename-format", "")
        if not path:
            return
        protocol, colon, name = path.partition(":")
        if colon and "/" not in protocol:
            yield DeviceSource(protocol=protocol, name=name, format=image_format)
        else:
            yield DeviceSource(os.path.normpath(path), format=image_format)
