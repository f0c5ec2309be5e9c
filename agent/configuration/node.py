"""Applies sections to this node, and keeps the node's status."""

from __future__ import annotations

import hashlib
import logging
import time
from collections.abc import Collection
from contextlib import AbstractContextManager
from typing import Any

from pydantic import ValidationError

from agent.cluster.names import local_node_name
from agent.configuration import paths, timers
from agent.configuration.model import NodeStatus, Section, SectionStatus, StoredSection
from agent.configuration.records import SECTIONS
from agent.configuration.secrets import files
from agent.configuration.secrets.references import make_references
from agent.configuration.store import Snapshot, decode_section, open_local_store, read_stored
from agent.configuration.values import dump_value
from agent.core.audit import describe_failure
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.lock import file_lock

log = logging.getLogger(__name__)


def lock_node() -> AbstractContextManager[None]:
    """Hold the lock under which this node's copy is changed and applied. Raises OSError."""
    return file_lock(paths.RUNTIME / "lock")


def read_status() -> NodeStatus:
    """Return what this node has applied since it booted."""
    try:
        return NodeStatus.model_validate_json((paths.RUNTIME / "status.json").read_bytes())
    except (FileNotFoundError, ValidationError):
        return NodeStatus()


def save_status(status: NodeStatus) -> None:
    """Save the node's status. Raises OSError."""
    write_atomically(paths.RUNTIME / "status.json", status.model_dump_json())


def copy_section(section: Section[Any], snapshot: Snapshot) -> None:
    """Update this node's copy of a section that is taken over. Raises SlipwayError or OSError."""
    if not snapshot.cluster:
        return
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
        record.write(open_local_store(), wanted)


def apply_sections(sections: Collection[Section[Any]], status: NodeStatus) -> NodeStatus:
    """Apply this node's copies, except those that `status` shows as applied without problems."""
    texts, outcomes = open_local_store().texts(), dict(status.sections)
    for section in sections:
        if not SECTIONS[section.name].exists(texts):
            outcomes.pop(section.name, None)
            continue
        try:
            stored = read_stored(section.name, texts)
            assert stored
            if stored.deadline > time.time():
                timers.schedule_revert(section.name, stored.deadline)
            digest = hashlib.sha256(repr(stored.value_at(time.time())).encode()).hexdigest()
            if outcomes.get(section.name) != SectionStatus(digest=digest):
                value = decode_section(section, texts)
                problems = section.apply(value, local_node_name()) if section.apply else None
                outcomes[section.name] = SectionStatus(digest=digest, problems=(*(problems or ()),))
        # One section's defect must not keep the others from being applied.
        except Exception as error:
            outcomes[section.name] = describe_error(section, error)
    return status.model_copy(update={"sections": outcomes})


def describe_error(section: Section[Any], error: Exception) -> SectionStatus:
    """Return the status of a section that failed."""
    if not isinstance(error, SlipwayError | OSError):
        log.error("the section %s failed", section.name, exc_info=error)
    text = str(error) if isinstance(error, SlipwayError | OSError) else describe_failure(error)
    return SectionStatus(problems=(" ".join(text.split())[:500],))
