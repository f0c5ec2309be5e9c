"""The settings of a node and its cluster, as snapshots of a repository.

The repository's password protects them. If there is a backup certificate, they are also encrypted
for that, so that no node can read them.
"""

from __future__ import annotations

import io
import tarfile
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.backup import disaster_recovery, keys
from agent.backup.model import Retention
from agent.backup.repository import sealing, snapshots
from agent.backup.repository.restic import Restic
from agent.cluster.names import local_node_name
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.progress import report_note

GROUP_PREFIX = "cluster/"
SEALED_NAME, PLAIN_NAME = f"settings{disaster_recovery.ARCHIVE_SUFFIX}", "settings.tar"
# It marks a snapshot that has PLAIN_NAME.
PLAIN_TAG = "plain"


def back_up_settings(restic: Restic, retention: Retention) -> None:
    """Save the settings. Raises SlipwayError."""
    restic.check_writable()
    group = GROUP_PREFIX + local_node_name()
    with TemporaryDirectory(dir=keys.RAM_DIR) as folder:
        if disaster_recovery.CERTIFICATE.exists():
            disaster_recovery.write_encrypted_settings(Path(folder, SEALED_NAME))
            sealing.seal_password(restic)
            source = [SEALED_NAME]
        else:
            Path(folder, PLAIN_NAME).write_bytes(disaster_recovery.archive_settings())
            source = [f"--tag={PLAIN_TAG}", PLAIN_NAME]
        time = snapshots.make_snapshot_name(restic, group)
        arguments = snapshots.make_backup_arguments(group, time, 1, retention)
        snapshots.create_snapshot(restic, [*arguments, *source], cwd=Path(folder))


def list_saved_times(restic: Restic) -> list[str]:
    """Return when this node's complete settings were saved. Raises SlipwayError."""
    group = GROUP_PREFIX + local_node_name()
    return [x.made for x in snapshots.list_snapshots(restic) if x.group == group and x.is_complete]


def extract_settings(restic: Restic, key: str | None, time: str | None, folder: Path) -> None:
    """Decrypt the settings of this time, or the newest, to a new folder. Raises SlipwayError."""
    saved = [
        each
        for each in snapshots.list_snapshots(restic)
        if each.group.startswith(GROUP_PREFIX) and each.is_complete
    ]
    if not (matching := [each for each in saved if time in (None, each.time)]):
        raise SlipwayError(
            "there is no backup of the settings" + (f" from {time}" if time else ""),
            where=f"repository {restic.name}",
            hint=f"available backups: {', '.join(each.time for each in saved) or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )
    newest = matching[-1]
    data = _read_archive(restic, newest, key)
    folder.mkdir(mode=0o700)
    try:
        with tarfile.open(fileobj=io.BytesIO(data)) as archive:
            archive.extractall(folder, filter="data")
    except tarfile.TarError as error:
        raise SlipwayError(f"the backup of the settings is invalid: {error}") from None
    node = newest.group.removeprefix(GROUP_PREFIX)
    report_note(f"decrypted the settings that {node} saved at {newest.time} to {folder}")


def _read_archive(restic: Restic, snapshot: snapshots.Snapshot, key: str | None) -> bytes:
    if PLAIN_TAG in snapshot.tags:
        return _read_file(restic, snapshot, PLAIN_NAME)
    if key is None:
        raise SlipwayError(
            f"the settings from {snapshot.time} are encrypted for the backup certificate",
            hint="Add --key with its private key, such as backup.key.",
            code=ErrorCode.INVALID,
        )
    encrypted = _read_file(restic, snapshot, SEALED_NAME)
    try:
        return keys.decrypt_with_key(encrypted, key)
    except CommandFailed:
        raise SlipwayError(
            f"the key does not decrypt the settings from {snapshot.time}", code=ErrorCode.INVALID
        ) from None


def _read_file(restic: Restic, snapshot: snapshots.Snapshot, name: str) -> bytes:
    with TemporaryDirectory(dir=keys.RAM_DIR) as folder:
        path = Path(folder, name)
        restic.run("dump", *restic.choose_reading_options(), f"--target={path}", snapshot.id, name)
        return path.read_bytes()
