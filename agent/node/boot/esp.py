"""Inspect and update an ESP, and make its disk bootable with BIOS and with UEFI."""

from __future__ import annotations

import errno
import filecmp
import json
import logging
import os
import shutil
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import run
from agent.node.boot.firmware import (
    BootEntries,
    order_current_first,
    parse_boot_entries,
    select_outdated_entries,
)
from agent.node.boot.layout import (
    FIRMWARE_LOADER,
    GRUB,
    KEY_MANAGER,
    MENU,
    SHIM,
    CopyFile,
    DeleteFile,
    EspFile,
    esp_files,
    plan_esp_file_sync,
    plan_obsolete_kernel_removal,
    select_menu_kernels,
)
from agent.node.boot.partition import BIOS_BOOT_TYPE
from agent.node.boot.sbat import is_downgrade
from agent.node.encryption.names import SEALED_RECOVERY_KEY

log = logging.getLogger(__name__)

GRUB_MODULES = Path("usr/lib/grub/i386-pc")
ENTRY_LABEL = "Slipway"
PARTITIONS = Path("/dev/disk/by-partuuid")


@dataclass(frozen=True)
class Esp:
    """An EFI system partition.

    Attributes:
        partition, disk: The devices of the partition and of its whole disk.
        number: The partition number.
        bios: Whether the disk has a BIOS boot partition.
    """

    uuid: str
    partition: str
    disk: str
    number: int
    bios: bool


def find_esp(uuid: str) -> Esp | None:
    """Return the ESP with this file system UUID, or None if its disk is missing."""
    link = Path("/dev/disk/by-uuid") / uuid
    if not link.exists():
        return None
    partition = str(link.resolve())
    # The partition of a multipath LUN is a mapped device, which has a parent only in this view.
    own, parent, *_ = _lsblk(partition, "PATH,PARTN", "--inverse")
    disk, number = parent["path"], int(own["partn"])
    rows = _lsblk(disk, "PARTTYPE")
    return Esp(uuid, partition, disk, number, any(r["parttype"] == BIOS_BOOT_TYPE for r in rows))


def _lsblk(device: str, columns: str, *options: str) -> list[dict[str, str]]:
    argv = ["lsblk", "--json", "--list", "--output", columns, *options, device]
    rows: list[dict[str, str]] = json.loads(run(argv).stdout)["blockdevices"]
    return rows


@contextmanager
def mount_esp(esp: Esp) -> Iterator[Path]:
    """Mount the ESP for the duration of the context. No other program needs it mounted."""
    with tempfile.TemporaryDirectory(prefix="slipway-esp-", dir="/run") as folder:
        run(["mount", "-t", "vfat", "-o", "umask=0077", esp.partition, folder])
        try:
            yield Path(folder)
        finally:
            run(["umount", folder])


def list_esp_files(
    kernels: Sequence[str], parameters: Sequence[str], uuid: str, root: Path
) -> list[EspFile]:
    """Return `esp_files`, and the sealed recovery key if the node in `root` has one."""
    source = SEALED_RECOVERY_KEY.relative_to("/")
    sealed = [EspFile(source.name, source=str(source))] if (root / source).exists() else []
    return [*sealed, *esp_files(kernels, parameters, uuid)]


def plan_esp_changes(
    wanted: Sequence[EspFile], folder: Path, root: Path
) -> list[CopyFile | DeleteFile]:
    """Return the actions that bring the mounted ESP up to date."""
    by_path = {file.path: file for file in wanted}
    same = {x: x in by_path and _is_same(by_path[x], folder / x, root) for x in _list_files(folder)}
    return plan_esp_file_sync(wanted, same)


def _list_files(folder: Path) -> list[str]:
    return [str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file()]


def _is_same(file: EspFile, path: Path, root: Path) -> bool:
    if file.source in (SHIM, GRUB, KEY_MANAGER):
        # A newer loader counts as up to date.
        present, wanted = path.read_bytes(), (root / file.source).read_bytes()
        return present == wanted or is_downgrade(present, wanted)
    if file.source:
        return filecmp.cmp(root / file.source, path, shallow=False)
    return path.read_bytes() == file.text.encode()


def apply_esp_changes(actions: Sequence[CopyFile | DeleteFile], folder: Path, root: Path) -> None:
    """Apply the actions. Each file is replaced atomically."""
    for action in actions:
        match action:
            case CopyFile(file):
                _write(file, folder / file.path, root)
            case DeleteFile(path):
                (folder / path).unlink()
                _remove_empty(folder / path, folder)


def _write(file: EspFile, path: Path, root: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    new = path.with_name(path.name + ".new")
    try:
        if file.source:
            shutil.copyfile(root / file.source, new)
        else:
            new.write_text(file.text)
    except OSError as error:
        new.unlink(missing_ok=True)
        if error.errno == errno.ENOSPC and _overwrite_with_shorter_text(file, path):
            return
        raise SlipwayError(
            f"the file cannot be written on the EFI system partition: {error.strerror}",
            where=file.path,
            hint="remove kernels that are not needed any more with apt purge, or other files from "
            "that partition, then run: slipway boot sync",
        ) from error
    with new.open("rb") as written:
        os.fsync(written.fileno())
    new.rename(path)


def _overwrite_with_shorter_text(file: EspFile, path: Path) -> bool:
    """An ESP without any free space must still get the menu that lets kernels be deleted."""
    data = file.text.encode()
    if file.source or not path.exists() or len(data) > path.stat().st_size:
        return False
    with path.open("r+b") as target:
        target.write(data)
        target.truncate()
        os.fsync(target.fileno())
    return True


def _remove_empty(path: Path, folder: Path) -> None:
    for parent in path.parents:
        if parent == folder or any(parent.iterdir()):
            return
        parent.rmdir()


def update_esp(
    esp: Esp,
    kernels: Sequence[str],
    parameters: Sequence[str],
    root: Path,
    *,
    boot_sector: bool = False,
) -> int:
    """Update one ESP and its disk's boot sector, and return the number of changes.

    With `boot_sector`, the sector is written even if GRUB's modules on the ESP are current, because
    another installation may have overwritten it.
    """
    kernels = select_menu_kernels(kernels, os.uname().release)
    with mount_esp(esp) as folder:
        menu = (folder / MENU).read_text(errors="replace") if (folder / MENU).exists() else ""
        present = _list_files(folder)
        removal = plan_obsolete_kernel_removal(kernels, parameters, esp.uuid, present, menu)
        apply_esp_changes(removal, folder, root)
        wanted = list_esp_files(kernels, parameters, esp.uuid, root)
        actions = plan_esp_changes(wanted, folder, root)
        apply_esp_changes(actions, folder, root)
        changes = len(removal) + len(actions)
        if (boot_sector and esp.bios) or not boot_sector_is_current(esp, folder, root):
            install_boot_sector(esp, folder, root)
            changes += 1
    return changes


def boot_sector_is_current(esp: Esp, folder: Path, root: Path) -> bool:
    """Return whether the disk has the node's BIOS GRUB, or has no BIOS boot partition."""
    if not esp.bios:
        return True
    installed = folder / "grub/i386-pc/normal.mod"
    shipped = root / GRUB_MODULES / "normal.mod"
    return installed.exists() and filecmp.cmp(shipped, installed, shallow=False)


def install_boot_sector(esp: Esp, folder: Path, root: Path) -> None:
    """Install GRUB for BIOS: its core in the BIOS boot partition, and its modules on the ESP."""
    where = [f"--directory={root / GRUB_MODULES}", f"--boot-directory={folder}"]
    run(["grub-install", "--target=i386-pc", "--no-floppy", *where, esp.disk])


def add_uefi_boot_entry(esp: Esp, *, stay_first: bool = False) -> str:
    """Create a UEFI boot entry for this ESP, replacing older entries for it and for missing ESPs.

    With `stay_first`, the current boot entry stays first in the order, as a netboot server must be
    asked first. Returns a warning if the firmware refuses, and otherwise an empty string. The node
    still boots from the removable-media path without an entry.
    """
    where = ["--disk", esp.disk, "--part", str(esp.number)]
    entry = ["--label", ENTRY_LABEL, "--loader", FIRMWARE_LOADER]
    partitions = {link.name.lower(): str(link.resolve()) for link in PARTITIONS.glob("*")}
    try:
        for number in select_outdated_entries(_boot_entries(), partitions, esp.partition):
            run(["efibootmgr", "--quiet", "--delete-bootnum", "--bootnum", number])
        run(["efibootmgr", "--quiet", "--create", *where, *entry])
        if stay_first:
            order = order_current_first(_boot_entries())
            run(["efibootmgr", "--quiet", "--bootorder", ",".join(order)])
    except CommandFailed as error:
        return f"the firmware took no boot entry for {esp.disk}: {error.output}"
    return ""


def _boot_entries() -> BootEntries:
    return parse_boot_entries(run(["efibootmgr"]).stdout)
