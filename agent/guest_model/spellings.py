"""The record of how a client of the REST API has written a guest's settings. Pure.

Clients compare text, so they must read back what they have written. Only the API interprets the
record, except that the label is also the host name that cloud-init gives a VM, and that a container
of the type `unmanaged` gets no network files.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress

from agent.core.model import LenientModel
from agent.guest_model.container import ContainerConfig
from agent.guest_model.document import DamagedRecordError
from agent.guest_model.metadata import Definition, read_record, with_record
from agent.guest_model.vm import Vm

RECORD = "spellings"
LABEL = "label"
SYSTEM, UNMANAGED = "ostype", "unmanaged"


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


def has_network_files(config: ContainerConfig) -> bool:
    """Return whether Slipway writes the container's network settings into it."""
    return read_spellings(config).get(SYSTEM) != UNMANAGED


def with_network_files(config: ContainerConfig, wanted: bool | None) -> ContainerConfig:
    """Change that, unless `wanted` is None."""
    if wanted in (None, has_network_files(config)):
        return config
    return with_spellings(config, {SYSTEM: None if wanted else UNMANAGED})


def spell_label(name: str, label: str) -> dict[str, str | None]:
    """Return the change that makes clients see `label`, until the guest gets another name."""
    return {LABEL: None if label == name else f"{name}/{label}"}


def get_label(spellings: Mapping[str, str], name: str) -> str:
    """Return a guest's name as clients see it, which need not be unique."""
    owner, _, label = spellings.get(LABEL, "").partition("/")
    return label if owner == name else name


def read_label(definition: Vm | ContainerConfig, name: str) -> str:
    """Like `get_label`, for a definition whose record may be damaged."""
    with suppress(DamagedRecordError):
        return get_label(read_spellings(definition), name)
    return name
