"""Finds the directory of a backup target that is a path or a storage."""

from __future__ import annotations

from pathlib import Path

from agent.backup import files
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.node import hypervisor
from agent.storage import registry
from agent.storage.mounts import check_mounted
from agent.storage.reachability import check_share_answers

# The backup directory on a storage, beside the disks.
BACKUP_DIR_NAME = "backup"


def resolve_backup_target(target: str) -> Path:
    """Return the directory of a backup target: a path or a storage name. Raises SlipwayError."""
    if target.startswith("/"):
        check_share_answers(target)
        check_mounted(Path(target))
        if not Path(target).is_dir():
            raise SlipwayError(
                "the backup directory does not exist", where=target, code=ErrorCode.NOT_FOUND
            )
        return Path(target)
    storage = registry.load().get(target)
    root = storage.folder(target) if storage else _find_pool_folder(target)
    if root is None:
        raise SlipwayError(
            "this storage cannot hold backup files",
            where=f"storage {target}",
            code=ErrorCode.INVALID,
        )
    check_share_answers(root)
    if storage and storage.MOUNTED and not root.is_mount():
        raise SlipwayError(
            "the storage is not mounted", where=f"storage {target}", code=ErrorCode.UNAVAILABLE
        )
    check_mounted(root)
    files.check_inside_target(root / BACKUP_DIR_NAME, root)
    return root / BACKUP_DIR_NAME


def _find_pool_folder(name: str) -> Path | None:
    """Return the directory of a pool that was not added as a storage, such as `local`."""
    try:
        pool = next((each for each in hypervisor.list_pools() if each.name == name), None)
    except TransientError as error:
        raise make_unknown_storage_error(name) from error
    if pool is None:
        raise make_unknown_storage_error(name)
    if not pool.active:
        raise SlipwayError(
            "the storage is not active", where=f"storage {name}", code=ErrorCode.UNAVAILABLE
        )
    return Path(pool.path) if pool.path else None


def make_unknown_storage_error(name: str) -> SlipwayError:
    """Return the error for a name that is neither a storage nor a pool."""
    return SlipwayError(
        f"there is no storage {name}",
        hint=f"see: slipway storage list; {registry.OTHER_NODE_HINT}",
        code=ErrorCode.NOT_FOUND,
    )
