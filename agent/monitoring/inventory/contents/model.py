"""The items in a storage."""

from __future__ import annotations

from typing import Literal

from agent.backup.labels import BackupLabel
from agent.core.model import LenientModel

ItemKind = Literal[
    "vm-disk",
    "container-disk",
    "iso",
    "cloud",
    "template",
    "backup",
    "snippet",
    "volume",
    "archive",
]


class StoredItem(LenientModel):
    """A disk, image, archive, template, backup, snippet or independent volume.

    Attributes:
        name: The name of the volume or file; for a backup, its time.
        size_bytes: The size that a guest sees for a disk, and otherwise that of the files.
        created: The time at which a file was written; 0 for a disk.
        guest: The key of the guest that a disk or backup belongs to.
        guest_now: The key that a backup's guest has now; empty if it no longer exists.
        disk: The name by which a container's operations know its disk.
        label, owner, protected: See agent.backup.
    """

    kind: ItemKind
    name: str
    format: str
    size_bytes: int
    path: str
    created: int = 0
    guest: str = ""
    guest_now: str = ""
    disk: str = ""
    label: BackupLabel = BackupLabel()
    owner: str = ""
    protected: bool = False
