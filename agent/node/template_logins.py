"""Credentials of template sources. They are stored apart, as every user can read node.toml."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from agent.core.errors import SlipwayError
from agent.core.urls import insert_credentials
from agent.node.config import TemplateSource

# A JSON object from a source's address, as node.toml has it, to "USER:PASSWORD" (mode 0600).
PATH = Path("/etc/slipway/template-logins.json")


def parse(text: str, path: Path = PATH) -> dict[str, str]:
    """Parse the file's text. Raises SlipwayError."""
    try:
        return TypeAdapter(dict[str, str]).validate_json(text)
    except ValidationError:
        raise SlipwayError(
            "the credentials of the template sources are not valid",
            where=str(path),
            hint='The file must hold a JSON object: {"https://example.org": "USER:PASSWORD"}',
        ) from None


def apply_stored_credentials(
    sources: Iterable[TemplateSource], path: Path = PATH
) -> list[TemplateSource]:
    """Return the sources with their credentials; only root gets any. Raises SlipwayError."""
    try:
        logins = parse(path.read_text(errors="replace"), path)
    except (FileNotFoundError, PermissionError):
        logins = {}
    return [
        source.model_copy(
            update={"url": insert_credentials(source.url, logins.get(source.url, ""))}
        )
        for source in sources
    ]
