"""The routes' access to the spellings."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from agent.api.errors import invalid
from agent.api.inventory import call_as_reader
from agent.api.spellings import operations
from agent.api.spellings.operations import Named, ReadRequest, Subject, WriteRequest
from agent.runtime.dispatch.router import call


def read_texts(subject: Subject) -> dict[str, dict[str, str]]:
    """Return the texts of all storages, backup jobs, HA groups or HA-managed guests."""
    return call_as_reader(operations.read_spellings, ReadRequest(subject=subject))


def write_texts(subject: Named, name: str, texts: Mapping[str, str]) -> None:
    """Replace the texts of a storage, backup job, HA group or interface."""
    if read_texts(subject).get(name, {}) != texts:
        call(operations.write_spellings, WriteRequest(subject=subject, name=name, texts=texts))


def merge_texts(
    old: Mapping[str, str], new: Mapping[str, object], deleted: Collection[str] = ()
) -> dict[str, str]:
    """Apply a request's values. None leaves a text unchanged, and "" deletes it."""
    given = {
        key: str(int(value) if isinstance(value, bool) else value)
        for key, value in new.items()
        if value is not None
    }
    kept = {key: text for key, text in old.items() if key not in deleted}
    return {key: text for key, text in (kept | given).items() if text}


def check_deletable(deleted: Collection[str], *known: str) -> None:
    """Raise ApiError unless the parameter `delete` names only these options."""
    if unknown := [name for name in deleted if name not in known]:
        raise invalid("delete", f"the option {unknown[0][:64]} cannot be deleted")
