"""The configuration's records. Sections and revisions are `1.` and compressed JSON in base64.

Those of large sections begin with `2.`, so that no reader takes a part of the value for the whole.
"""

from __future__ import annotations

import base64
import json
import uuid
import zlib
from collections.abc import Mapping

from pydantic import BaseModel, TypeAdapter

from agent.cluster.store import registry
from agent.configuration.model import Revision, StoredSection

VERSION, LARGE_VERSION = "1.", "2."


def _pack(model: BaseModel) -> str:
    compressed = zlib.compress(model.model_dump_json(exclude_defaults=True).encode(), 9)
    is_large = getattr(model, "table", "") or getattr(model, "digests", {})
    return (LARGE_VERSION if is_large else VERSION) + base64.b64encode(compressed).decode()


def _unpack(text: str) -> bytes:
    if not text.startswith((VERSION, LARGE_VERSION)):
        raise ValueError("unknown version")
    try:
        return zlib.decompress(base64.b64decode(text[len(VERSION) :]))
    except zlib.error as error:
        raise ValueError("damaged data") from error


# The random suffix tells two writers of the same number apart.
HEAD = registry.CONFIGURATION_HEAD.with_codec(
    lambda text: int(text.partition(" ")[0]), lambda number: f"{number} {uuid.uuid4().hex[:12]}"
)
SECTIONS = registry.CONFIGURATION_SECTIONS.with_codec(
    lambda text: StoredSection.model_validate_json(_unpack(text)), _pack
)
# The value of each is a table with one entry.
ENTRIES = registry.CONFIGURATION_ENTRIES.with_codec(SECTIONS.codec.parse, _pack)
HISTORY = registry.CONFIGURATION_HISTORY.with_codec(
    lambda text: Revision.model_validate_json(_unpack(text)), _pack
)
ORIGINS = registry.CONFIGURATION_ORIGINS.with_codec(
    TypeAdapter(dict[str, str]).validate_json, json.dumps
)


def read_history(texts: Mapping[str, str]) -> list[Revision]:
    """Return the revisions that are kept, oldest first."""
    return sorted(HISTORY.read_all(texts).values(), key=lambda each: each.number)
