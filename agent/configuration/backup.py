"""Exports the configuration with its secrets, for the encrypted backup of the settings."""

from __future__ import annotations

from collections.abc import Collection

from pydantic import SecretStr

from agent.configuration.document import format_document
from agent.configuration.model import load_sections
from agent.configuration.store import read_section
from agent.configuration.values import dump_value, map_secrets
from agent.core.errors import SlipwayError
from agent.core.progress import warn


def export_with_secrets(omitted: Collection[str]) -> str:
    """Return the sections that differ from their defaults as TOML.

    A section that cannot be read is left out with a warning, so that the rest is still backed up.
    """
    tables = {}
    for name, section in load_sections().items():
        try:
            if name not in omitted and (value := read_section(section)) != section.default:
                data = section.spell_out(value, dump_value(section, value))
                tables[name] = map_secrets(data, _reveal)
        except (SlipwayError, OSError) as error:
            warn(f"the section {name} of the configuration is not backed up: {error}")
    return format_document(tables)


def _reveal(secret: SecretStr) -> str:
    return secret.get_secret_value()
