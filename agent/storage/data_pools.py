"""Data pools, which the installer creates and the node activates at its first boot."""

from __future__ import annotations

from pathlib import Path
from typing import assert_never

from agent.core.errors import CommandFailed, OperatorRequiredError
from agent.core.process import run
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs

# Where pools with a file system are mounted.
DATA_POOLS = Path("/var/lib/slipway/pools")


def is_imported_or_mounted(storage: GuestStorage) -> bool:
    """Return whether the pool is imported or mounted. Raises ToolMissing."""
    match storage:
        case Zfs(dataset=dataset):
            return run(["zpool", "list", "-H", _pool(dataset)], check=False).status == 0
        case Directory(path=path):
            return path.is_mount()
        case LvmThin():
            # LVM activates every group whose disks it sees.
            return True
        case _:
            assert_never(storage)


def attach_pool(storage: GuestStorage) -> None:
    """Import or mount the pool. Raises OperatorRequiredError if its disks prevent that.

    ZFS remembers an imported pool. A btrfs pool is in fstab, but systemd does not mount one that
    has lost a disk.
    """
    try:
        match storage:
            case Zfs(dataset=dataset):
                run(["zpool", "import", _pool(dataset)])
            case Directory(path=path):
                path.mkdir(parents=True, exist_ok=True)
                run(["mount", path])
    except CommandFailed as error:
        raise OperatorRequiredError(
            f"a pool cannot be activated: {error.output}",
            hint="check the disks, then run: systemctl restart slipway-agent",
        ) from error


def _pool(dataset: str) -> str:
    return dataset.partition("/")[0]
