"""The files of one backup, and how they are read.

Backups are not trusted. A backup must not make the node read or write any file outside of it,
so links are rejected, and so are images and streams that name other files.
"""

from __future__ import annotations

import json
import stat
from collections.abc import Mapping
from pathlib import Path

from agent.backup.definition import find_uefi_variables_path
from agent.backup.model import DEFINITION_FILES, MAX_TEXT_BYTES
from agent.core.bounded import read_bounded
from agent.core.errors import SlipwayError
from agent.guest_model import firmware, restore
from agent.guest_model.vm import Vm

# The VM's stored definition with its secrets, and its UEFI variables and TPM state.
STORED_DEFINITION, FIRMWARE_STATE = "definition.xml", "firmware.tar"
# virtnbdbackup creates it for a VM that starts with its node.
AUTOSTART_MARKER = "autostart.copy"
# A stream of virtnbdbackup begins with a frame, "meta START LENGTH", and then that much JSON.
FRAME_BYTES, MAX_HEADER_BYTES = 40, 1 << 16
# Fields of a qcow2 header, see QEMU's docs/interop/qcow2.txt.
QCOW2_MAGIC, BACKING_FILE, DISK_SIZE = b"QFI\xfb", slice(8, 16), slice(24, 32)
DATA_FILE_BYTE, DATA_FILE_BIT = 79, 4


class UnsafeBackupError(SlipwayError):
    """A backup contains something that Slipway never writes."""

    def __init__(self, reason: str, path: Path) -> None:
        hint = "check who can write to the backup target, and use another backup"
        super().__init__(f"rejected as unsafe: {reason}", where=str(path), hint=hint)


def medium_path(folder: Path, target: str) -> Path:
    """Return the backup's copy of the medium in a drive."""
    return folder / f"{target}.medium"


def boot_file_path(folder: Path, role: str) -> Path:
    """Return a repository backup's copy of a boot file, such as "kernel"."""
    return folder / f"{role}.boot"


def check_inside_target(path: Path, place: Path) -> None:
    """Raise UnsafeBackup if a symbolic link leads the path out of the backup target."""
    if not path.resolve().is_relative_to(place.resolve()):
        raise UnsafeBackupError(f"a symbolic link leads out of {place}", path)


def check_regular_files(folder: Path, place: Path) -> None:
    """Raise UnsafeBackup unless the backup has only regular files and directories."""
    check_inside_target(folder, place)
    for path in folder.iterdir():
        if stat.S_IFMT(path.lstat().st_mode) not in (stat.S_IFREG, stat.S_IFDIR):
            raise UnsafeBackupError("this is not a regular file", path)


def read_text(path: Path) -> str:
    """Return a text file of a backup. Raises SlipwayError."""
    return read_bounded(path, MAX_TEXT_BYTES).decode(errors="replace")


def read_definitions(folder: Path) -> tuple[Vm, Vm]:
    """Return the VM's running definition and the definition to restore. Raises SlipwayError."""
    running = Vm(read_text(folder / DEFINITION_FILES["vm"]))
    if has_only_virtnbdbackup_files(folder):
        return running, running
    return running, restore.with_running_drives(Vm(read_text(folder / STORED_DEFINITION)), running)


def has_only_virtnbdbackup_files(folder: Path) -> bool:
    """Return whether a VM's backup has the format without stored definition and firmware state."""
    return not (folder / STORED_DEFINITION).exists()


def read_firmware_state(folder: Path, vm: Vm) -> Mapping[str, bytes]:
    """Return the UEFI variables and TPM state that the backup has. Raises SlipwayError."""
    archive, variables = (
        folder / FIRMWARE_STATE,
        folder / Path(find_uefi_variables_path(vm.xml)).name,
    )
    state = {}
    if archive.exists():
        state = firmware.unpack(read_bounded(archive, firmware.MAX_BYTES))
    elif variables.is_file():
        state = {firmware.VARIABLES: read_bounded(variables, firmware.MAX_BYTES)}
    _check_header(state.get(firmware.VARIABLES, b""), folder)
    return state


def read_image_size(path: Path) -> int:
    """Return the size of the disk in a qcow2 image.

    Raises UnsafeBackupError if it needs other files.
    """
    with path.open("rb") as image:
        header = image.read(DATA_FILE_BYTE + 1)
    _check_header(header, path)
    return int.from_bytes(header[DISK_SIZE], "big")


def _check_header(image: bytes, path: Path) -> None:
    header = image[: DATA_FILE_BYTE + 1].ljust(DATA_FILE_BYTE + 1, b"\0")
    external = any(header[BACKING_FILE]) or header[DATA_FILE_BYTE] & DATA_FILE_BIT
    if header.startswith(QCOW2_MAGIC) and external:
        raise UnsafeBackupError("the image has a backing file or an external data file", path)


def read_disk_size_from_stream(path: Path, target: str) -> int | None:
    """Return the size of the disk in a stream; None if virtnbdrestore will reject the file.

    virtnbdrestore takes the name and format of the file that it creates from the stream's header.
    Raises UnsafeBackupError unless they are the expected ones.
    """
    with path.open("rb") as stream:
        try:
            length = int(stream.read(FRAME_BYTES).split(b" ", 2)[2], 16)
        except (ValueError, IndexError):
            return None
        try:
            header = json.loads(stream.read(length if 0 < length < MAX_HEADER_BYTES else 0))
            if (header["diskName"], header["diskFormat"]) == (target, "qcow2"):
                return int(header["virtualSize"])
        except (ValueError, LookupError, TypeError, OverflowError, RecursionError):
            pass
    raise UnsafeBackupError(f"its header does not describe the qcow2 disk {target}", path)
