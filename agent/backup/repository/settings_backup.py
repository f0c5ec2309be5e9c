"""The encrypted settings of a node and its cluster, as snapshots of a repository."""

from __future__ import annotations

import io
import tarfile
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.backup import disaster_recovery, keys
from agent.backup.repository import sealing, snapshots
from agent.backup.repository.restic import Restic
from agent.cluster.names import local_node_name
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.progress import report_note

GROUP_PREFIX = "cluster/"
FILE_NAME = f"settings{disaster_recovery.ARCHIVE_SUFFIX}"


def back_up_settings(restic: Restic) -> None:
    """Save the settings, encrypted for the backup certificate. Raises SlipwayError."""
    restic.check_writable()
    group = GROUP_PREFIX + local_node_name()
    with TemporaryDirectory() as folder:
        disaster_recovery.write_encrypted_settings(Path(folder, FILE_NAME))
        sealing.seal_password(restic)
        time = snapshots.make_snapshot_name(restic, group)
        arguments = snapshots.make_backup_arguments(group, time, 1)
        snapshots.create_snapshot(restic, [*arguments, FILE_NAME], cwd=Path(folder))


def extract_settings(restic: Restic, key: str, time: str | None, folder: Path) -> None:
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
    with TemporaryDirectory() as temporary:
        encrypted = Path(temporary, FILE_NAME)
        restic.run(
            "dump", *restic.choose_reading_options(), f"--target={encrypted}", newest.id, FILE_NAME
        )
        try:
            data = keys.decrypt_with_key(encrypted.read_bytes(), key)
        except CommandFailed:
            raise SlipwayError(
                f"the key does not decrypt the settings from {newest.time}", code=ErrorCode.INVALID
            ) from None
    folder.mkdir(mode=0o700)
    try:
        with tarfile.open(fileobj=io.BytesIO(data)) as archive:
            archive.extractall(folder, filter="data")
    except tarfile.TarError as error:
        raise SlipwayError(f"the backup of the settings is invalid: {error}") from None
    node = newest.group.removeprefix(GROUP_PREFIX)
    report_note(f"decrypted the settings that {node} saved at {newest.time} to {folder}")
