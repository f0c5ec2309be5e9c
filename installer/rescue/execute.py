"""Execute rescue actions and inspect installed systems."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import run
from agent.node import config
from agent.node.boot.esp import add_uefi_boot_entry, find_esp, update_esp
from agent.node.boot.kernels import list_bootable_kernels
from installer.execute.accounts import set_password
from installer.rescue.encryption import lock_containers
from installer.rescue.plan import (
    ActivateVolumes,
    AssembleArrays,
    BindMount,
    ImportPool,
    InstalledSystem,
    MountOtherFilesystems,
    MountRoot,
    RescueAction,
    RootCandidate,
    plan_read_only_mount,
)

MOUNT_POINT = Path("/rescue")
EFI_FIRMWARE_DIR = Path("/sys/firmware/efi")
MD_START_READ_ONLY_PATH = Path("/sys/module/md_mod/parameters/start_ro")
ZFS_HOST_ID_PATH = Path("/sys/module/spl/parameters/spl_hostid")
LSBLK_COLUMNS = "PATH,TYPE,FSTYPE,LABEL,MOUNTPOINTS"


def execute_action(action: RescueAction, place: Path = MOUNT_POINT) -> None:
    """Execute one rescue action. Raises CommandFailed."""
    match action:
        case AssembleArrays():
            # Arrays stay read-only, and do not resync, until the first write.
            MD_START_READ_ONLY_PATH.write_text("1\n")
            # mdadm fails if any array is incomplete, but still assembles the others.
            run(["mdadm", "--assemble", "--scan", "--config=partitions"], check=False)
        case ActivateVolumes():
            _activate_volumes(action)
        case ImportPool():
            _import_pool(action, place)
        case MountRoot():
            _mount_root(action, place)
        case MountOtherFilesystems():
            _mount_rest(action, place)
        case BindMount():
            target = place / action.folder
            run(["mount", "--rbind", "--make-rslave", f"/{action.folder}", target])


def _activate_volumes(action: ActivateVolumes) -> None:
    if action.device:
        group = run(["lvs", "--noheadings", "--options", "vg_name", action.device]).stdout.strip()
        run(["vgchange", "--activate", "y", group])
        return
    groups = run(["vgs", "--noheadings", "--options", "vg_name"], check=False).stdout.split()
    read_only = f"activation/read_only_volume_list={json.dumps(groups)}"
    # Thin pools cannot be activated read-only, but root file systems are not stored in them.
    run(["vgchange", "--activate", "y", "--config", read_only], check=False)


def _import_pool(action: ImportPool, place: Path) -> None:
    run(["modprobe", "zfs"])
    if not action.writable:
        # The import must be forced, because the pool was last used by its node. That is safe for a
        # read-only import.
        read_only = ["zpool", "import", "-f", "-o", "readonly=on"]
        run([*read_only, "-N", "-R", place, action.name], check=False)
        return
    # A pool records the host that imports it. If the live system failed to export the pool, the
    # node would refuse to import it at boot. The live system therefore adopts the node's host ID.
    devices = run(["zpool", "list", "-vHPL", action.name]).stdout.split()
    device = next(word for word in devices if word.startswith("/dev/"))
    if host := parse_zfs_host_id(run(["zdb", "-l", device], check=False).stdout):
        ZFS_HOST_ID_PATH.write_text(f"{host}\n")
    run(["zpool", "export", action.name])
    run(["zpool", "import", "-f", "-N", "-R", place, action.name])


def parse_zfs_host_id(label: str) -> int:
    """Parse the ID of the pool's host from the output of `zdb -l`. Return 0 if there is none."""
    match = re.search(r"^ +hostid: (\d+)$", label, re.MULTILINE)
    return int(match[1]) if match else 0


def _mount_root(action: MountRoot, place: Path) -> None:
    place.mkdir(exist_ok=True)
    # A private mount hides the mounts below it from services with their own mount namespace. Those
    # would otherwise keep the file systems, and the pool, busy after the unmount.
    run(["mount", "--types", "tmpfs", "--make-private", "rescue", place])
    kind = action.filesystem
    # The dataset's mountpoint property is the altroot, which mount(8) accepts only with zfsutil.
    options = [*action.options, *(["zfsutil"] if kind == "zfs" else [])]
    chosen = ["--options", ",".join(options)] if options else []
    run(["mount", "--types", kind, *chosen, action.device, place])


def _mount_rest(action: MountOtherFilesystems, place: Path) -> None:
    if action.pool:
        run(["zfs", "mount", "-a"], check=False)
    fstab = place / "etc" / "fstab"
    if fstab.exists():
        # Ignore failures: a rescue shell is useful even if some file systems are missing.
        run(["mount", "--all", "--fstab", fstab, "--target-prefix", place], check=False)


def unmount_system(place: Path = MOUNT_POINT) -> None:
    """Unmount the installed system, if one is mounted."""
    # There are two mounts: the system's root and the private tmpfs beneath it.
    while place.is_mount():
        run(["umount", "--recursive", place])


def unmount_and_deactivate_storage() -> None:
    """Unmount and deactivate all storage, so that the system can boot. Raises CommandFailed."""
    unmount_system()
    pools = run(["zpool", "list", "-H", "-o", "name"], check=False).stdout.split()
    for pool in pools:
        run(["zpool", "export", pool])
    run(["vgchange", "--activate", "n"], check=False)
    lock_containers()
    run(["mdadm", "--stop", "--scan"], check=False)


def list_block_devices() -> list[dict[str, Any]]:
    """List all block devices as lsblk rows."""
    output = json.loads(run(["lsblk", "--json", "--list", "--output", LSBLK_COLUMNS]).stdout)
    devices: list[dict[str, Any]] = output["blockdevices"]
    return devices


def list_datasets() -> list[tuple[str, str]]:
    """List the name and mount point of every ZFS file system. The list is empty without ZFS."""
    command = ["zfs", "list", "-H", "-t", "filesystem", "-o", "name,mountpoint"]
    lines = run(command, check=False).stdout.splitlines()
    return [(name, path) for name, _tab, path in (line.partition("\t") for line in lines)]


def find_installed_systems(
    candidates: Iterator[RootCandidate],
) -> Iterator[tuple[RootCandidate, InstalledSystem]]:
    """Mount each candidate read-only, and yield those that hold an installed system."""
    for candidate in candidates:
        try:
            execute_action(plan_read_only_mount(candidate))
            if system := read_installed_system(candidate, MOUNT_POINT):
                yield candidate, system
        except CommandFailed:
            continue
        finally:
            unmount_system()


def read_installed_system(candidate: RootCandidate, place: Path) -> InstalledSystem | None:
    """Describe the system mounted at `place`. Return None if it is not an operating system."""
    release_file = place / "etc" / "os-release"
    if not release_file.is_file() and not (place / "usr/lib/os-release").is_file():
        return None
    return InstalledSystem(
        name=f"{_first_line(place / 'etc/hostname') or '?'}, {_pretty_name(place)}",
        device=candidate.device,
        storage=candidate.storage,
        options=",".join(candidate.options),
        slipway=(place / str(config.PATH).lstrip("/")).is_file(),
    )


def _first_line(path: Path) -> str:
    try:
        return path.read_text(errors="replace").partition("\n")[0].strip()
    except OSError:
        return ""


def _pretty_name(place: Path) -> str:
    # /etc/os-release is often an absolute symlink, which would resolve in the live system.
    for name in ("usr/lib/os-release", "etc/os-release"):
        lines = _read_lines(place / name)
        for line in lines:
            key, _equals, value = line.partition("=")
            if key == "PRETTY_NAME":
                return value.strip().strip('"')
    return "?"


def _read_lines(path: Path) -> list[str]:
    try:
        return path.read_text(errors="replace").splitlines()
    except OSError:
        return []


def reinstall_boot_loader(place: Path = MOUNT_POINT) -> list[str]:
    """Reinstall kernel, initrd and GRUB on every ESP of the node. Return messages for the user.

    Raises:
        SlipwayError: None of the node's ESPs was found.
    """
    node = config.load(place / str(config.PATH).lstrip("/"))
    kernels = list_bootable_kernels(place, node.boot.kernel_parameters)
    messages = []
    for uuid in node.boot.esps:
        esp = find_esp(uuid)
        if esp is None:
            messages.append(f"{uuid} is missing")
            continue
        parameters = node.boot.kernel_parameters
        changes = update_esp(esp, kernels, parameters, place, boot_sector=True)
        messages.append(f"{esp.disk}: {changes or 'no'} changes")
        if EFI_FIRMWARE_DIR.is_dir() and (warning := add_uefi_boot_entry(esp)):
            messages.append(warning)
    if not any("changes" in message for message in messages):
        raise SlipwayError("none of the node's EFI system partitions was found", where=str(place))
    return messages


def set_root_password(password: str, place: Path = MOUNT_POINT) -> None:
    """Set the root password of the installed system."""
    set_password(place, "root", password, hashed=False)
