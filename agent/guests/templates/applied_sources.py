"""The template sources that this node has received from the cluster's configuration.

They replace the list in node.toml. If that list is edited afterwards, it is used again until the
node receives different sources.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path

from pydantic import ValidationError

from agent.configuration import paths
from agent.core.files import write_atomically
from agent.core.model import LenientModel
from agent.node.config import TemplateSource
from agent.node.template_logins import apply_stored_credentials


class AppliedSources(LenientModel):
    """The received sources, and the list in node.toml that they replace. Both have credentials."""

    sources: list[TemplateSource]
    replaced: list[TemplateSource]


def _path() -> Path:
    return paths.STATE / "applied-template-sources.json"


def _read() -> AppliedSources | None:
    try:
        return AppliedSources.model_validate_json(_path().read_bytes())
    except (FileNotFoundError, PermissionError, ValidationError):
        return None


def select_sources(own: Iterable[TemplateSource]) -> list[TemplateSource]:
    """Return the sources in force, with credentials. `own` is the list in node.toml."""
    listed, applied = apply_stored_credentials(own), _read()
    return applied.sources if applied and applied.replaced == listed else listed


def save_sources(sources: Sequence[TemplateSource], own: Iterable[TemplateSource]) -> None:
    """Replace the list in node.toml with these sources, if there are any. Raises OSError."""
    applied = _read()
    if not sources:
        _path().unlink(missing_ok=True)
    elif applied is None or applied.sources != list(sources):
        made = AppliedSources(sources=list(sources), replaced=apply_stored_credentials(own))
        write_atomically(_path(), made.model_dump_json())
