"""Data pools, which the installer creates and the node activates at its first boot."""

from __future__ import annotations

from pathlib import Path
from typing import assert_never

from agent.core.errors import CommandFailed, OperatorRequiredError
from agent.core.process import run
from agent.core.wait import poll_until
from agent.node.disk.arrays import SYS_BLOCK, md_attribute
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs

# Where pools with a file system are mounted.
DATA_POOLS = Path("/var/lib/slipway/pools")
# Once an array runs, udev scans it, and unlocks it if it is encrypted.
GROUP_SECONDS = 60
MD_NAME_BYTES = 32


def is_imported_or_mounted(storage: GuestStorage) -> bool:
    """Return whether the pool is imported or mounted, or LVM sees it. Raises ToolMissing."""
    match storage:
        case Zfs(dataset=dataset):
            return run(["zpool", "list", "-H", _pool(dataset)], check=False).status == 0
        case Directory(path=path):
            return path.is_mount()
        case LvmThin(volume_group=group):
            # LVM activates every group whose disks it sees.
            return run(["vgs", group], check=False).status == 0
        case _:
            assert_never(storage)


def attach_pool(storage: GuestStorage) -> None:
    """Import, mount or activate the pool. Raises OperatorRequiredError if its disks prevent that.

    ZFS remembers an imported pool. A btrfs pool is in fstab, but systemd does not mount one that
    has lost a disk. The initrd leaves an incomplete md array inactive, and nothing else starts it.
    """
    try:
        match storage:
            case Zfs(dataset=dataset):
                run(["zpool", "import", _pool(dataset)])
            case Directory(path=path):
                path.mkdir(parents=True, exist_ok=True)
                run(["mount", path])
            case LvmThin(volume_group=group):
                if array := _find_inactive_array(group):
                    run(["mdadm", "--run", array])
                    poll_until(bool, lambda: is_imported_or_mounted(storage), GROUP_SECONDS)
                run(["vgchange", "--activate", "ay", group])
    except CommandFailed as error:
        raise OperatorRequiredError(
            f"a pool cannot be activated: {error.output}",
            hint="check the disks, then run: systemctl restart slipway-agent",
        ) from error


def _find_inactive_array(name: str) -> str | None:
    """Find a pool's array by the name that the installer gave it. Others may belong to guests."""
    # mdadm omits the host if it does not fit beside a long name.
    stored = f"any:{name}" if len(f"any:{name}") < MD_NAME_BYTES else name
    for folder in SYS_BLOCK.glob("md*/md"):
        if md_attribute(folder, "array_state") == "inactive":
            array = f"/dev/{folder.parent.name}"
            details = run(["mdadm", "--detail", "--export", array], check=False).stdout
            if f"MD_NAME={stored}" in details.splitlines():
                return array
    return None


def _pool(dataset: str) -> str:
    return dataset.partition("/")[0]
