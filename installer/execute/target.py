"""Populate the mounted target: images, boot loader, custom commands and the installer's log."""

from __future__ import annotations

import logging
import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import Argument, run
from agent.node import config
from agent.node.boot.esp import Esp, add_uefi_boot_entry, update_esp
from agent.node.boot.kernels import list_bootable_kernels
from installer.core.medium import INITRD, KERNEL, MediumManifest
from installer.plan.model import InstallBootLoader

UnpackProgress = Callable[[int, int], None]
# Commands in the chroot need these directories. The last one holds resolv.conf.
CHROOT_BIND_MOUNTS = ("dev", "proc", "sys", "run/NetworkManager")
# The default buffers of unsquashfs, 256 MiB each, would take a quarter of a small server's RAM.
UNSQUASHFS_BUFFER_MIB = "64"

log = logging.getLogger("installer")


def unpack_image(
    medium: MediumManifest, image: str, target: Path, progress: UnpackProgress
) -> None:
    """Unpack one of the medium's images over the target."""
    if not target.is_mount():
        raise SlipwayError("nothing is mounted for the node", where=str(target))
    size = medium.files[image].unpacked_bytes

    def report_percentage(line: str) -> None:
        if line.strip().isdigit():
            progress(int(line) * size // 100, size)

    buffers = ["-da", UNSQUASHFS_BUFFER_MIB, "-fr", UNSQUASHFS_BUFFER_MIB]
    where = ["-force", "-dest", str(target), str(medium.path(image))]
    run(["unsquashfs", "-percentage", *buffers, *where], on_line=report_percentage)


def copy_kernel(medium: MediumManifest, target: Path) -> None:
    """Put the medium's kernel and initrd into the target's /boot."""
    for name, stem in ((KERNEL, "vmlinuz"), (INITRD, "initrd.img")):
        shutil.copyfile(medium.path(name), target / "boot" / f"{stem}-{medium.kernel_version}")


def install_boot_loader(action: InstallBootLoader, medium: MediumManifest, target: Path) -> str:
    """Install the boot loader and kernels on the disk's ESP. Return a warning or an empty string.

    Kernels and parameters are read from the target, because the answer file's commands may have
    changed them.
    """
    # Flush all data before the disk becomes bootable, in case the power fails right afterwards.
    run(["sync"])
    esp = Esp(action.esp_uuid, action.esp, action.disk, action.esp_number, action.bios)
    parameters = config.load(target / config.PATH.relative_to("/")).boot.kernel_parameters
    update_esp(esp, list_bootable_kernels(target, parameters), parameters, target)
    if not action.firmware_entry:
        return ""
    return add_uefi_boot_entry(esp, stay_first=bool(medium.source))


def run_in_target(argv: tuple[Argument, ...], target: Path) -> None:
    """Run a command in a chroot of the target, and log its output.

    Raises:
        CommandFailed: The command failed. The error holds the end of its output.
    """
    with _bind_mounts(target):
        run(["chroot", target, *argv], on_line=lambda line: log.info("%s: %s", argv[0], line))


@contextmanager
def _bind_mounts(target: Path) -> Iterator[None]:
    with ExitStack() as stack:
        for folder in CHROOT_BIND_MOUNTS:
            if not Path("/", folder).is_dir():
                continue
            (target / folder).mkdir(parents=True, exist_ok=True)
            run(["mount", "--rbind", "--make-rslave", f"/{folder}", target / folder])
            stack.callback(run, ["umount", "--recursive", target / folder])
        yield


def copy_log_to_target(log: Path, path: str, target: Path) -> None:
    """Copy the installer's current log to the node."""
    destination = target / path.lstrip("/")
    destination.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(log, destination)
    destination.chmod(0o640)


def unmount_target(target: Path) -> None:
    """Unmount the target recursively, if it is mounted."""
    if target.is_mount():
        run(["umount", "--recursive", target])
