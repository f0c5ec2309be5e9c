"""Moves a snapshot's state and memory between a work directory and their volumes.

libvirt saves memory only to a path, and not every volume has one. The record holds each file's
digest, so write access to a storage is not enough to make a node run another definition.
"""

from __future__ import annotations

import hashlib
import os
import shutil
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from agent.core.command_plan import Command, command, delete_tree_argv, destructive_command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.file_calls import create_directory, delete_empty_directory, delete_files
from agent.core.operation import apply_plan
from agent.guest_model import firmware
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import SavedFile
from agent.storage.images import POOL_PATH
from agent.storage.volumes.model import RAW, Image, Volume

STATE, MEMORY = "state", "memory"


def get_work_directory(vm: Vm) -> Path:
    """Return the VM's work directory, which is on the file system for guests."""
    return POOL_PATH / f".snapshot-{vm.uuid}"


def plan_delete_work_directory(vm: Vm) -> Command:
    """Delete the work directory. Only the holder of the VM's lock uses it."""
    return destructive_command(*delete_tree_argv(get_work_directory(vm)), preconditions=())


@contextmanager
def open_work_directory(vm: Vm, size: int, *, dry_run: bool) -> Iterator[Path]:
    """Provide an empty directory with room for `size` bytes. Raises SlipwayError."""
    folder, delete = get_work_directory(vm), plan_delete_work_directory(vm)
    apply_plan([delete] if folder.exists() else [], dry_run=dry_run)
    if (free := shutil.disk_usage(POOL_PATH).free) < size:
        raise SlipwayError(
            f"the VM's memory needs up to {size >> 20} MiB here, but {free >> 20} MiB are free",
            where=str(POOL_PATH),
            code=ErrorCode.CONFLICT,
        )
    try:
        apply_plan([Command(create_directory(folder, 0o700))], dry_run=dry_run)
        yield folder
    finally:
        steps = delete_files(folder / STATE, folder / MEMORY), delete_empty_directory(folder)
        apply_plan((Command(each, may_fail=True) for each in steps), dry_run=dry_run)


def pack_state(definition: Vm, state: Mapping[str, bytes]) -> bytes:
    """Return a snapshot's state file: the definition, a zero byte, and the firmware's archive."""
    return definition.xml.encode() + b"\0" + firmware.pack(state)


def unpack_state(packed: bytes) -> tuple[Vm, dict[str, bytes]]:
    """Return the definition and firmware state in a state file. Raises SlipwayError."""
    xml, _, archive = packed.partition(b"\0")
    return Vm(xml.decode()), firmware.unpack(archive)


def describe_file(path: Path, volume: Volume) -> SavedFile:
    """Read the size and digest of a file that is to be stored in a volume. Raises OSError."""
    with path.open("rb") as file:
        digest = hashlib.file_digest(file, "sha256").hexdigest()
    return SavedFile(volume=volume.source, size=path.stat().st_size, sha256=digest)


def plan_store(path: Path, volume: Volume, size: int) -> tuple[Command, ...]:
    """Plan to create a volume with the contents of a file."""
    return volume.plan_fill(Image(str(path), RAW), size, f"Storing the snapshot's {path.name}")


def plan_fetch(saved: SavedFile, volume: Volume, path: Path) -> tuple[Command, ...]:
    """Plan to copy a file from its volume, and to verify it."""

    def verify(call: Callable[[], object]) -> None:
        call()
        # A volume's size is rounded up.
        os.truncate(path, saved.size)
        path.chmod(0o600)
        if describe_file(path, volume).sha256 != saved.sha256:
            raise SlipwayError(
                f"the snapshot's {path.name} in {volume} is damaged",
                hint="To roll back only the disks, add --disks-only.",
            )

    options = (*volume.image.options, "-f", RAW, "-O", RAW)
    copy = command("qemu-img", "convert", *options, volume.image.location, path)
    return *volume.plan_open(), replace(copy, guard=verify)
