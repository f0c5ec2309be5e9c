"""Checks a disk before a storage grows onto it."""

from __future__ import annotations

import errno
import json
import os
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.preconditions import Precondition, require_output
from agent.core.process import run
from agent.node.disk.query import disk_path, find_signatures, read_kernel_diskseq
from agent.storage.users import load_users

# Such a disk may not be there when the node boots.
LATE_TRANSPORTS = ("iscsi", "fc", "srp", "usb", "tcp", "rdma")
VIRTUAL_DEVICES = ("/dev/zd", "/dev/rbd", "/dev/drbd", "/dev/nbd", "/dev/loop")
PROTECTIONS = {"crypt": "encrypted", "raid": "mirrored or on RAID"}


@dataclass(frozen=True)
class NewDisk:
    """A blank device. `preconditions` verify that no other device has taken its name."""

    path: str
    size: int
    preconditions: tuple[Precondition, ...]


def read_new_disk(name: str, peers: Iterable[str], *, is_for_root: bool = False) -> NewDisk:
    """Raise SlipwayError unless a device is blank, and as well protected as the present ones."""
    path = disk_path(name)
    if not Path(path).is_block_device():
        raise SlipwayError("there is no such disk", where=name, code=ErrorCode.NOT_FOUND)
    size = _measure_unused(path)
    if contents := find_signatures([path]):
        hint = "Make sure that it is part of no pool or volume group before you erase it."
        raise _refuse(path, f"the disk contains data: {', '.join(contents)}", hint)
    load_users().check_unused(path)
    layers, usual = _read_layers(path), set[str]().union(*map(_read_layers, peers))
    for layer in (usual & PROTECTIONS.keys()) - layers:
        what = f"the storage is {PROTECTIONS[layer]}, and this disk is not"
        raise _refuse(path, what, "Use it for a storage of its own.")
    is_late = path.startswith(VIRTUAL_DEVICES) or (layers - usual) & {"crypt", *LATE_TRANSPORTS}
    if is_late or (is_for_root and layers - {"disk", "part"}):
        what = "the storage needs all its disks at boot, and this one may appear later or never"
        raise _refuse(path, what, "Use a plain local disk.")
    number = read_kernel_diskseq(path)
    same = require_output("cat", Path("/sys/block", Path(path).name, "diskseq"), contains=number)
    return NewDisk(path, size, (same,) if number else ())


def _measure_unused(path: str) -> int:
    try:
        device = os.open(path, os.O_RDONLY | os.O_EXCL)
    except OSError as error:
        reason = "the disk is in use" if error.errno == errno.EBUSY else str(error.strerror)
        raise _refuse(path, reason, f"See: lsblk {path}") from error
    try:
        return os.lseek(device, 0, os.SEEK_END)
    finally:
        os.close(device)


def _read_layers(path: str) -> set[str]:
    """Return the types of a device and of those below it, and their unusual transports."""
    argv = ["lsblk", "--json", "--list", "--inverse", "--output", "TYPE,TRAN", path]
    rows = json.loads(run(argv).stdout)["blockdevices"]
    types = {
        "raid" if x["type"].startswith("raid") and x["type"] != "raid0" else x["type"] for x in rows
    }
    return types | {x["tran"] for x in rows if x["tran"] in LATE_TRANSPORTS}


def _refuse(path: str, message: str, hint: str | None) -> SlipwayError:
    return SlipwayError(message, where=path, hint=hint, code=ErrorCode.CONFLICT)
