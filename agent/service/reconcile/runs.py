"""Runs a reconciler once, and keeps a note for as long as it fails."""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path

from agent.core import hints
from agent.core.errors import SlipwayError, TransientError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.service.reconcile.model import Difference, Reconciler

LASTING_SECONDS = 300
# A run that has lasted less than this is no difference.
USUAL_RUN_SECONDS = 30
UNFINISHED = "its run has not finished"
MAX_REASON_CHARACTERS = 400


def run_once(reconciler: Reconciler, changed: Collection[Path] = ()) -> Sequence[str]:
    """Return what the reconciler waits for. Raises what it raises. Runs do not overlap.

    changed: the inputs to which the run may be limited.
    """
    note = _get_note_path(reconciler)
    if not reconciler.is_needed:
        note.unlink(missing_ok=True)
        return ()
    # The note comes before the lock, so that it also reveals a run that hangs or is killed.
    since, reason = _read_note(note) or (_read_uptime(), UNFINISHED)
    write_atomically(note, f"{since} {reason}")
    running = hints.RUNNING.set(reconciler.name)
    try:
        with file_lock(hints.FOLDER / f"{reconciler.name}.lock"):
            update = reconciler.update if changed else None
            waiting = (update(changed) if update else reconciler.repair()) or ()
    except Exception as error:
        write_atomically(note, f"{since} {_describe(error)}")
        if isinstance(error, TransientError):
            return (error.message,)
        raise
    finally:
        hints.RUNNING.reset(running)
    note.unlink(missing_ok=True)
    return waiting


def read_difference(reconciler: Reconciler) -> Difference | None:
    """Return what has kept a reconciler from succeeding, if anything."""
    note = _read_note(_get_note_path(reconciler)) if reconciler.is_needed else None
    if note is None:
        return None
    seconds, reason = _read_uptime() - note[0], note[1]
    if reason == UNFINISHED and seconds < USUAL_RUN_SECONDS:
        return None
    limit = reconciler.timeout if reason == UNFINISHED else LASTING_SECONDS
    name = reconciler.name
    return Difference(name=name, reason=reason, seconds=seconds, is_lasting=seconds >= limit)


def _describe(error: Exception) -> str:
    """Every account can read this, and an unexpected error's text may be secret."""
    text = str(error) if isinstance(error, SlipwayError | OSError) else type(error).__name__
    return " ".join(text.split())[:MAX_REASON_CHARACTERS]


def _get_note_path(reconciler: Reconciler) -> Path:
    return hints.FOLDER / f"{reconciler.name}.failing"


def _read_note(path: Path) -> tuple[int, str] | None:
    with suppress(OSError, ValueError):
        since, _, reason = path.read_text().partition(" ")
        return int(since), reason
    return None


def _read_uptime() -> int:
    return int(time.monotonic())
