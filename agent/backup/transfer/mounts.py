"""Temporary mount points, and the mount of a backup in a repository."""

from __future__ import annotations

import errno
import os
import secrets
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from agent.backup import files
from agent.backup.checksums import DamagedBackupError
from agent.backup.model import Backup
from agent.backup.repository.restic import LOCK_WAIT_SECONDS, Restic, ResticError
from agent.backup.repository.snapshots import RepositoryBackup
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run, start_program
from agent.core.wait import poll_until

MOUNT_DIR = Path("/run/slipway/backup-mounts")
MOUNT_NAME = "mount"
POLL_SECONDS = 0.05


@contextmanager
def requiring_fuse() -> Iterator[None]:
    """Import a module that needs FUSE. That is slow, and only hypervisors have its packages."""
    try:
        yield
    except ModuleNotFoundError as error:
        raise SlipwayError(
            f"the Python module {error.name} is not installed",
            hint="Run: apt-get install fuse3 python3-pyfuse3",
            code=ErrorCode.UNAVAILABLE,
        ) from None


@contextmanager
def make_mount_point(owner: int = 0) -> Iterator[Path]:
    """Yield an empty directory that only root and the group `owner` can reach. Raises OSError.

    Those of killed processes are removed.
    """
    MOUNT_DIR.mkdir(parents=True, exist_ok=True)
    MOUNT_DIR.chmod(0o711)
    for name in os.listdir(MOUNT_DIR):
        if not Path("/proc", name.partition("-")[0]).exists():
            _remove(MOUNT_DIR / name)
    holder = MOUNT_DIR / f"{os.getpid()}-{secrets.token_hex(8)}"
    holder.mkdir(mode=0o700)
    try:
        (holder / MOUNT_NAME).mkdir()
        # The group can pass through, but cannot replace the mount point.
        os.chown(holder, 0, owner)
        holder.chmod(0o710)
        yield holder / MOUNT_NAME
    finally:
        _remove(holder)


def _remove(holder: Path) -> None:
    run(["umount", "--lazy", "--no-canonicalize", holder / MOUNT_NAME], check=False)
    for path in (holder / MOUNT_NAME, holder):
        with suppress(OSError):
            path.rmdir()


@contextmanager
def mount_repository(restic: Restic) -> Iterator[Path]:
    """Yield a directory with each snapshot by its ID. Raises SlipwayError.

    If the repository can be written, it is locked meanwhile, so that nothing in it is deleted.
    """
    locking = restic.choose_reading_options() or (f"--retry-lock={LOCK_WAIT_SECONDS}s",)
    with make_mount_point() as path:
        # The unprivileged tar that restores a container examines the open archive.
        options = (*locking, "--owner-root", "--path-template=%I", "--allow-other")
        # The lock of an orphan would never become stale.
        argv = ("setpriv", "--pdeathsig=INT", *restic.argv("mount", *options, path))
        with start_program(argv, restic.environment()) as program:
            poll_until(
                bool, lambda: program.has_exited or path.is_mount(), float("inf"), POLL_SECONDS
            )
            if program.has_exited:
                result = program.wait()
                raise ResticError(restic.name, "mount", result.status, result.stderr.strip())
            yield path


@contextmanager
def mount_backup(restic: Restic, backup: RepositoryBackup) -> Iterator[Backup]:
    """Yield the backup as a directory. restic verifies all that is read. Raises SlipwayError."""
    with mount_repository(restic) as path:
        try:
            files.check_regular_files(path / backup.id, path)
        except OSError as error:
            raise SlipwayError(
                f"the backup {backup.time} of {backup.guest} cannot be read: {error.strerror}",
                hint=f"Try again, or run: slipway backup verify --from {restic.name}",
            ) from None
        try:
            yield Backup(backup.kind, backup.guest, backup.time, path / backup.id, backup.owner)
        except SlipwayError as error:
            where = Path(error.where or "")
            if where.parent == path / backup.id and os.strerror(errno.EIO) in error.message:
                raise DamagedBackupError("a file cannot be read", Path(where.name)) from None
            raise
