"""Typed records and transactions.

Values are read from a snapshot (`store.texts()`), so that one query serves any number of records.
A damaged record reads as missing, and does not affect the others.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from typing import Any, Generic, TypeVar

from agent.cluster.store.backend import Condition, RecordStore
from agent.core.errors import SlipwayError, TransientError

T = TypeVar("T")
U = TypeVar("U")
UPDATE_ATTEMPTS = 100
log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Codec(Generic[T]):
    """Converts between a value and its stored text.

    For a damaged text, `parse` returns None, or raises ValueError or SlipwayError.
    """

    parse: Callable[[str], T | None]
    format: Callable[[T], str] = str

    def wrap(
        self: Codec[str], parse: Callable[[str], U | None], format: Callable[[U], str]
    ) -> Codec[U]:
        """Return a codec for values that are represented by this codec's strings."""
        return Codec(
            lambda text: None if (inner := self.parse(text)) is None else parse(inner),
            lambda value: self.format(format(value)),
        )


@dataclass(frozen=True)
class Record(Generic[T]):
    """A single record. Writes raise what the store raises."""

    name: str
    codec: Codec[T]

    def with_codec(
        self: Record[str], parse: Callable[[str], U | None], format: Callable[[U], str] = str
    ) -> Record[U]:
        """Return the same record with the value type of the feature that owns it."""
        return Record(self.name, self.codec.wrap(parse, format))

    def exists(self, texts: Mapping[str, str]) -> bool:
        """Return whether the record exists, even if it is damaged."""
        return self.name in texts

    def read(self, texts: Mapping[str, str]) -> T | None:
        """Return the value, or None if the record is missing or damaged."""
        if not self.exists(texts):
            return None
        with suppress(ValueError, SlipwayError):
            if (value := self.codec.parse(texts[self.name])) is not None:
                return value
        _warn_once_of_damage(self.name)
        return None

    def write(self, store: RecordStore, value: T) -> None:
        """Write the record, whether or not it exists."""
        store.replace(self.name, self.codec.format(value))

    def create(self, store: RecordStore, value: T) -> bool:
        """Create the record. Of several concurrent callers, only one gets True."""
        return store.create(self.name, self.codec.format(value))

    def compare_and_swap(self, store: RecordStore, seen: Mapping[str, str], value: T) -> bool:
        """Write the record only if it has not changed since the snapshot `seen`."""
        return store.compare_and_swap(self.name, seen.get(self.name), self.codec.format(value))

    def update(self, store: RecordStore, change: Callable[[T | None], T]) -> T:
        """Apply `change` to the current value, repeat after a conflict, and return the result."""
        for _ in range(UPDATE_ATTEMPTS):
            seen = store.texts()
            value = change(self.read(seen))
            if self.compare_and_swap(store, seen, value):
                return value
        raise TransientError(
            f"the record {self.name} was not changed because other commands kept changing it",
            hint="Repeat the command.",
        )

    def delete(self, store: RecordStore, value: T | None = None) -> None:
        """Delete the record if it exists and, where `value` is given, still has that value."""
        if value is None:
            store.delete(self.name)
        else:
            store.delete(self.name, self.codec.format(value))

    def delete_if_unchanged(self, store: RecordStore, seen: Mapping[str, str]) -> None:
        """Delete the record only if it has not changed since the snapshot `seen`."""
        if self.exists(seen):
            store.delete(self.name, seen[self.name])


@dataclass(frozen=True)
class RecordFamily(Generic[T]):
    """The records whose names consist of a common prefix and a key, such as a node's name."""

    prefix: str
    codec: Codec[T]

    def __getitem__(self, key: str) -> Record[T]:
        return Record(self.prefix + key, self.codec)

    def with_codec(
        self: RecordFamily[str], parse: Callable[[str], U | None], format: Callable[[U], str] = str
    ) -> RecordFamily[U]:
        """Return the same records with the value type of the feature that owns them."""
        return RecordFamily(self.prefix, self.codec.wrap(parse, format))

    def list_keys(self, texts: Mapping[str, str]) -> list[str]:
        """Return the keys of all records, including damaged ones."""
        return [name.removeprefix(self.prefix) for name in texts if name.startswith(self.prefix)]

    def select(self, texts: Mapping[str, str], beginning: str = "") -> dict[str, str]:
        """Return the part of a snapshot with the records whose keys have this beginning."""
        prefix = self.prefix + beginning
        return {name: text for name, text in texts.items() if name.startswith(prefix)}

    def read_all(self, texts: Mapping[str, str]) -> dict[str, T]:
        """Return all undamaged values by key. To read one record, use `family[key].read`."""
        values = ((key, self[key].read(texts)) for key in self.list_keys(texts))
        return {key: value for key, value in values if value is not None}


@dataclass
class Transaction:
    """Changes to several records, which take effect together or not at all."""

    changes: dict[str, str | None] = field(default_factory=dict)
    conditions: list[Condition] = field(default_factory=list)

    def require_unchanged(self, record: Record[Any], seen: Mapping[str, str]) -> None:
        """Require that a record is as in the snapshot `seen`, where it may be missing."""
        self.conditions.append(Condition(record.name, seen.get(record.name)))

    def require_prefix(self, record: Record[Any], prefix: str) -> None:
        """Require that a record's text starts with `prefix`, such as a revision number."""
        self.conditions.append(Condition(record.name, prefix, is_prefix=True))

    def write(self, record: Record[T], value: T) -> None:
        """Write a record, whether or not it exists."""
        self.changes[record.name] = record.codec.format(value)

    def delete(self, record: Record[Any]) -> None:
        """Delete a record if it exists."""
        self.changes[record.name] = None

    def commit(self, store: RecordStore) -> bool:
        """Make the changes, if there are any. Returns False if a requirement is not met."""
        return not self.changes or store.commit(self.changes, self.conditions)


@cache
def _warn_once_of_damage(name: str) -> None:
    log.warning("the record %s is damaged, and is ignored", name)
