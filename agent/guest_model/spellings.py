"""The record of how a client of the REST API has written a guest's settings. Pure.

Clients compare text, so they must read back what they have written. The record has no effect on
the guest, and only the API interprets it.
"""

from __future__ import annotations

from collections.abc import Mapping

from agent.core.model import LenientModel
from agent.guest_model.container import ContainerConfig
from agent.guest_model.metadata import Definition, read_record, with_record
from agent.guest_model.vm import Vm

RECORD = "spellings"


class Spellings(LenientModel):
    """The text of each setting, by the client's name for it."""

    texts: dict[str, str] = {}


def read_spellings(definition: Vm | ContainerConfig) -> dict[str, str]:
    """Return the recorded texts. Raises SlipwayError if the record is damaged."""
    return (read_record(definition, RECORD, Spellings) or Spellings()).texts


def with_spellings(definition: Definition, changes: Mapping[str, str | None]) -> Definition:
    """Record texts; None removes one."""
    if not changes:
        return definition
    merged = {**read_spellings(definition), **changes}
    texts = {key: text for key, text in merged.items() if text is not None}
    return with_record(definition, RECORD, Spellings(texts=texts))
