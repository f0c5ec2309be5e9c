"""Applies sections to this node, and keeps the node's status."""

from __future__ import annotations

import hashlib
import logging
import time
import traceback
from collections.abc import Collection, Mapping
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any, TypeVar

from pydantic import ValidationError

from agent.cluster.names import local_node_name
from agent.configuration import paths, timers
from agent.configuration.large_sections import read_whole
from agent.configuration.model import NodeStatus, Section, SectionStatus, StoredSection
from agent.configuration.records import SECTIONS
from agent.configuration.secrets import files
from agent.configuration.secrets.references import make_references
from agent.configuration.store import (
    Snapshot,
    decode_section,
    open_local_store,
    open_unsaved_store,
    read_stored,
)
from agent.configuration.values import dump_value
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.lock import file_lock

MAX_ERROR_CHARACTERS = 500
StatusT = TypeVar("StatusT", NodeStatus, SectionStatus)
log = logging.getLogger(__name__)


def lock_node() -> AbstractContextManager[None]:
    """Hold the lock under which this node's records are changed. Raises OSError."""
    return file_lock(paths.RUNTIME / "lock")


def read_status() -> NodeStatus:
    """Return what this node has applied since it booted."""
    found = sorted((paths.RUNTIME / "sections").glob("*.json"))
    sections = {path.stem: _read_file(SectionStatus, path) for path in found}
    progress = _read_file(NodeStatus, paths.RUNTIME / "status.json")
    return progress.model_copy(update={"sections": sections})


def save_progress(revision: int | None, errors: Collection[str], waiting: str = "") -> None:
    """Save how far this node has copied the configuration. Raises OSError."""
    status = NodeStatus(revision=revision, errors=tuple(errors), waiting=waiting)
    write_atomically(paths.RUNTIME / "status.json", status.model_dump_json())


def _read_file(kind: type[StatusT], path: Path) -> StatusT:
    try:
        return kind.model_validate_json(path.read_bytes())
    except (FileNotFoundError, ValidationError):
        return kind()


def copy_section(section: Section[Any], snapshot: Snapshot) -> None:
    """Update this node's copy of a section that is taken over. Raises SlipwayError or OSError."""
    if snapshot.cluster:
        _save_section(section, snapshot)
    SECTIONS[section.name].delete(open_unsaved_store())


def _save_section(section: Section[Any], snapshot: Snapshot) -> None:
    record = SECTIONS[section.name]
    own, wanted = record.read(snapshot.local), read_stored(section.name, snapshot.texts)
    if section.records or wanted is None:
        value = snapshot.read(section)
        if value == section.default and not record.exists(snapshot.local):
            return
        new_secrets: dict[str, str] = {}
        data = make_references(dump_value(section, value), own and own.value, new_secrets)
        files.save_secrets(new_secrets)
        wanted = StoredSection(value=data)
    if wanted != own:
        try:
            record.write(open_local_store(), wanted)
        except OSError:
            record.write(open_unsaved_store(), wanted)
            raise


def is_applied(section: Section[Any], texts: Mapping[str, str]) -> bool:
    """Return whether a section in this node's records is confirmed and completely applied."""
    stored = read_whole(section.name, texts)
    if stored is None or stored.deadline:
        return False
    status = _read_file(SectionStatus, _get_status_path(section))
    return status == SectionStatus(digest=_compute_digest(section, stored))


def _get_status_path(section: Section[Any]) -> Path:
    return paths.RUNTIME / "sections" / f"{section.name}.json"


def _compute_digest(section: Section[Any], stored: StoredSection) -> str:
    applied = section.version, stored.value_at(time.time())
    return hashlib.sha256(repr(applied).encode()).hexdigest()


def apply_section(section: Section[Any], *, force: bool = False) -> tuple[str, ...]:
    """Apply this node's copy unless it is applied already, and return the problems.

    Each section has its own lock, so that a dead storage server cannot delay the firewall.
    Raises OSError.
    """
    path = _get_status_path(section)
    with file_lock(path.with_suffix(".lock")):
        texts = open_local_store().texts()
        try:
            if not (stored := read_stored(section.name, texts)):
                return ()
            if stored.deadline > time.time():
                timers.schedule_revert(section.name, stored.deadline)
            digest, status = _compute_digest(section, stored), _read_file(SectionStatus, path)
            if not force and status == SectionStatus(digest=digest):
                return ()
            # If this process is killed, the node matches neither the old nor the new value.
            write_atomically(path, SectionStatus(problems=status.problems).model_dump_json())
            value = decode_section(section, texts)
            problems = section.apply(value, local_node_name()) if section.apply else None
            status = SectionStatus(digest=digest, problems=tuple(problems or ()))
        # One section's defect must not keep the others from being applied.
        except Exception as error:
            status = SectionStatus(problems=(describe_error(error),))
        write_atomically(path, status.model_dump_json())
        return status.problems


def describe_error(error: Exception) -> str:
    """Describe an error in one line. An unexpected one's text is omitted, as it may be secret."""
    if isinstance(error, SlipwayError | OSError):
        return " ".join(str(error).split())[:MAX_ERROR_CHARACTERS]
    log.error("%s", "".join(traceback.format_tb(error.__traceback__)))
    return f"unexpected {type(error).__name__}; see: journalctl -u slipway-configuration"
