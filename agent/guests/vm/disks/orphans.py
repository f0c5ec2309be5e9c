"""Deletes the volumes that a power failure has left in the creation or deletion of a VM."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace

from agent.core.command_plan import Command, run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.ownership.disk_dependencies import DiskUsers
from agent.ownership.keys import make_guest_key
from agent.ownership.unfinished import Note
from agent.storage.volumes.model import Volume
from agent.storage.volumes.query import read_storages

log = logging.getLogger(__name__)


def note_volume(name: str, volume: Volume, identity: str = "") -> None:
    """Note that a VM's volume is worthless unless a guest has it when the change has ended.

    Without an identity, this concerns only the partial file of its creation.
    """
    key = make_guest_key("vm", name)
    Note(key=key, kind="volume", identity=identity, source=volume.source).save()


def noting_creation(name: str, volume: Volume, commands: Iterable[Command]) -> list[Command]:
    """Return the steps that create a new VM's volume, which note it as soon as it exists."""
    identity = ""

    def with_note(step: Command) -> Command:
        def run_and_note(call: Callable[[], object]) -> object:
            nonlocal identity
            if not identity:
                note_volume(name, volume)
            result = step.guard(call) if step.guard else call()
            with suppress(SlipwayError):
                if not identity and (identity := volume.identify_new()):
                    note_volume(name, volume, identity)
            return result

        return replace(step, guard=run_and_note) if step.undo or step.undo_call else step

    return list(map(with_note, commands))


def delete_orphan(note: Note) -> None:
    """Delete the noted volume, unless a guest has it or it is another one by now."""
    try:
        volume = read_storages().find_volume(note.source)
    except SlipwayError as error:
        if error.code == ErrorCode.NOT_FOUND:
            return
        raise
    run_plan(volume.plan_delete_partial())
    seen = volume.inspect() if note.identity else None
    if seen and seen.identity == note.identity and not DiskUsers().list_users(volume.source):
        if volume.is_unique(seen.identity):
            log.info("deleting %s, which an interrupted change has left", volume)
            run_plan(volume.plan_delete(seen))
        else:
            log.warning("%s may be left over from an interrupted change, and is kept", volume)
