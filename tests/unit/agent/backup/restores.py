"""Restores a backup in a directory, without the operation's checks of its request."""

from agent.backup.restore.executor import restore_guest
from agent.backup.restore.model import RestoreChanges
from agent.backup.restore.source import open_folder_backup


def restore_folder(guest, place, time, name, storage=None, *, dry_run=False):
    source = open_folder_backup(place, guest, time)
    return restore_guest(source, name, RestoreChanges(storage), dry_run=dry_run)
