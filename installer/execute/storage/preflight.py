"""Preflight before any disk is erased: load the modules and create the storage on small files."""

from __future__ import annotations

from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import run
from installer.execute.storage.filesystems import make_filesystem
from installer.execute.storage.zfs import create_zpool
from installer.plan.storage_actions import CreateZpool, StoragePreflight

# XFS needs at least 300 MiB. The files are sparse.
TEST_FILE_BYTES = 512 * 2**20
PREFLIGHT_POOL = "slipway-tried"


def run_storage_preflight(action: StoragePreflight, target: Path) -> None:
    """Load the modules, and create each type of file system and pool with the planned options.

    Raises:
        SlipwayError: The preflight failed. No disk was changed.
    """
    try:
        for module in action.modules:
            run(["modprobe", module])
        for planned in action.tried:
            with TemporaryDirectory(prefix="slipway-tried-") as folder:
                if isinstance(planned, CreateZpool):
                    _try_pool(planned, Path(folder))
                else:
                    files = _files(Path(folder), len(planned.devices))
                    # The disks may still hold a file system with the planned UUID, which btrfs
                    # would reject as a duplicate.
                    tried = planned.model_copy(update={"devices": files, "uuid": ""})
                    make_filesystem(tried, target)
    except CommandFailed as error:
        raise SlipwayError(
            "the planned storage cannot be created on this host; no disk was changed",
            where=error.where,
            hint=f"{error.output}\n  Choose another file system or other options. Secure Boot "
            "rejects modules without a trusted signature.",
        ) from None


def _try_pool(action: CreateZpool, folder: Path) -> None:
    devices = [word for word in action.vdevs if word.startswith("/")]
    files = dict(zip(devices, _files(folder, len(devices)), strict=True))
    vdevs = tuple(files.get(word, word) for word in action.vdevs)
    create_zpool(action.model_copy(update={"name": PREFLIGHT_POOL, "vdevs": vdevs}), folder)
    run(["zpool", "destroy", PREFLIGHT_POOL])


def _files(folder: Path, count: int) -> tuple[str, ...]:
    paths = [folder / str(number) for number in range(count)]
    for path in paths:
        with path.open("wb") as file:
            file.truncate(TEST_FILE_BYTES)
    return tuple(map(str, paths))
