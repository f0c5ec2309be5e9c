"""Opens a backup in a directory or a repository, so that its files can be read."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from agent.backup import files
from agent.backup.checksums import verify_checksums
from agent.backup.executor import find_backup
from agent.backup.folders import resolve_backup_target
from agent.backup.labels import read_label
from agent.backup.model import MAX_TEXT_BYTES, Backup
from agent.backup.repository import access, editing
from agent.backup.transfer.mounts import mount_backup
from agent.backup.transfer.restoring import read_repository_disks
from agent.backup.vms import Fill, read_folder_disks
from agent.cluster.snapshot import ClusterSnapshot
from agent.core import schema_version
from agent.core.progress import report_note


@dataclass(frozen=True)
class Source:
    """A backup that has only regular files.

    Directories and repositories store a VM's disks differently. `read_disks` takes the backup and
    the restored VM's name, and returns the plan of each disk by its target.
    """

    backup: Backup
    read_disks: Callable[[Backup, str], Mapping[str, Fill]]


@contextmanager
def open_backup(target: str, guest: str, time: str | None) -> Iterator[Source]:
    """Open one of the caller's backups, by default the newest, and report it.

    Raises SlipwayError.
    """
    cluster = ClusterSnapshot()
    if not access.is_repository(target, cluster):
        source = open_folder_backup(resolve_backup_target(target), guest, time)
        _report_choice(source.backup, read_label(source.backup.path).job)
        yield source
        return
    restic = access.open_repository(target, cluster)
    saved = editing.find_readable_backup(restic, guest, time)
    with mount_backup(restic, saved) as mounted:
        _report_choice(mounted, saved.label.job)
        yield Source(mounted, read_repository_disks)


def _report_choice(backup: Backup, job: str | None) -> None:
    origin = f" (job {job})" if job and job.isprintable() else " (manual)" if job == "" else ""
    report_note(f"Using the backup {backup.time} of {backup.guest}{origin}")


def open_folder_backup(place: Path, guest: str, time: str | None) -> Source:
    """Like `open_backup`, for a directory."""
    backup = find_backup(guest, place, time)
    files.check_regular_files(backup.path, place)
    # Planning parses the small files. The disks are verified once the plan is known to be possible.
    verify_checksums(backup.path, MAX_TEXT_BYTES)
    if (version := backup.path / schema_version.KEY).exists():
        schema_version.check_schema_version(files.read_text(version), backup.path)
    return Source(backup, read_folder_disks)
