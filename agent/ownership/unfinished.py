"""Durable notes of what a change would leave behind if this node lost power.

The change holds the guest's lock while its note is needed. A note whose guest is not locked is
therefore left over, and the reconciler `unfinished` acts on it.
"""

from __future__ import annotations

import logging
import os
import secrets
from contextlib import suppress
from pathlib import Path
from typing import Literal

from pydantic import Field, ValidationError

from agent.core.files import write_atomically
from agent.core.model import LenientModel
from agent.storage.sources import DeviceSource

FOLDER = Path("/var/lib/slipway/unfinished-1")
# A change can also fail without a reboot, above all while the disk is full.
VOLATILE = Path("/run/slipway/unfinished-1")

log = logging.getLogger(__name__)


class Note(LenientModel):
    """Something that may be left of the guest with this key.

    Attributes:
        identity: That of the volume, the VM's UUID, or the ID of Pacemaker's resource.
        source: The volume.
        node: The target of the migration.
        may_diverge: The VM may have run there, on a copy of its local disks.
    """

    key: str
    kind: Literal["volume", "departure", "ha-move"]
    identity: str
    source: DeviceSource = DeviceSource()
    node: str = ""
    may_diverge: bool = False
    pid: int = Field(default_factory=os.getpid)
    id: str = Field(default_factory=lambda: secrets.token_hex(8))

    def save(self) -> None:
        """Store the note if possible. A full disk must not prevent a deletion or a migration."""
        for folder in (FOLDER, VOLATILE):
            try:
                write_atomically(folder / f"{self.id}.json", self.model_dump_json())
                return
            except OSError as error:
                log.warning("the change of %s cannot be noted in %s: %s", self.key, folder, error)

    def forget(self) -> None:
        """Delete the note. Raises OSError."""
        for folder in (FOLDER, VOLATILE):
            (folder / f"{self.id}.json").unlink(missing_ok=True)


def list_notes() -> list[Note]:
    """Return the notes that this release understands."""
    notes = []
    for path in (*FOLDER.glob("*.json"), *VOLATILE.glob("*.json")):
        with suppress(FileNotFoundError, ValidationError):
            notes.append(Note.model_validate_json(path.read_bytes()))
    return notes


def forget_own_volumes(key: str) -> None:
    """Delete this process's notes of a guest's volumes, once its plan has ended or been undone."""
    for note in list_notes():
        if (note.key, note.kind, note.pid) == (key, "volume", os.getpid()):
            note.forget()
