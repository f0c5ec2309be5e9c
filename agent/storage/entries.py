"""The `[storages.NAME]` tables of the cluster's configuration.

Each storage type has a table with the keys of the answer file's `[[storage]]`, and with `nodes`.
"""

from __future__ import annotations

from typing import Annotated, Any, Union

from pydantic import AfterValidator, ConfigDict, Field, SecretStr, create_model

from agent.core.node_entries import EntryKey, NodeEntry, check_disjoint
from agent.core.operation import Secret
from agent.storage.model import KINDS, Storage, list_storage_fields, parse_storage


def _format_key(field: str) -> str:
    return "type" if field == "kind" else field.replace("_", "-")


class StorageEntry(NodeEntry):
    """A storage, its password or key, and its nodes."""

    model_config = ConfigDict(alias_generator=_format_key)

    def to_storage(self) -> Storage:
        """Return the storage's own settings."""
        values = dict(self)
        keys = ("kind", *list_storage_fields(values["kind"]))
        return parse_storage({key: values[key] for key in keys})

    def find_secret(self) -> SecretStr | None:
        """Return the password or key without loading it."""
        values = dict(self)
        about = KINDS[values["kind"]].SECRET
        return values[about.key] if about else None


def _create_entry_model(kind: str) -> type[StorageEntry]:
    base = KINDS[kind]
    secret: dict[str, Any] = {}
    if base.SECRET:
        secret[base.SECRET.key] = (Secret | None, Field(None, description=base.SECRET.description))
    bases: Any = (base, StorageEntry)
    model: type[StorageEntry] = create_model(
        f"{base.__name__}Entry", __base__=bases, __module__=__name__, __doc__=base.__doc__, **secret
    )
    return model


_MODELS = {kind: _create_entry_model(kind) for kind in KINDS}
_ANY_ENTRY: Any = Annotated[Union[*_MODELS.values()], Field(discriminator="kind")]
StorageEntries = dict[str, StorageEntry]
# The type with which StorageEntries are validated.
STORAGE_TABLES: Any = Annotated[dict[EntryKey, _ANY_ENTRY], AfterValidator(check_disjoint)]


def make_entry(storage: Storage, secret: str) -> StorageEntry:
    """Return the entry that gives a storage to all nodes."""
    values = {_format_key(key): value for key, value in storage}
    if secret and storage.SECRET:
        values[_format_key(storage.SECRET.key)] = secret
    return _MODELS[storage.kind].model_validate(values)
