"""The sections of the configuration, its stored records, and the results of changes."""

from __future__ import annotations

import importlib
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Generic, TypeVar

from pydantic import TypeAdapter

from agent.cluster.store.records import Transaction
from agent.core.model import LenientModel
from agent.core.operation import Plan
from agent.features import SECTIONS

T = TypeVar("T")
SectionReader = Callable[["Section[Any]"], Any]


@dataclass(frozen=True)
class NodeFiles(Generic[T]):
    """Reads and writes a section's value in its feature's own files."""

    read: Callable[[], T]
    write: Callable[[T], None]


@dataclass(frozen=True)
class FeatureRecords(Generic[T]):
    """Keeps a section's value in its feature's own records, instead of `config-section-NAME`.

    Attributes:
        read: Returns the value from a snapshot of the CIB's records.
        write: Adds the records for a new value to the transaction, and requires that those which
            it replaces are as in the snapshot.
        standalone: Holds the value on a standalone node. Without it, such a node stores the value
            like that of any section.
    """

    read: Callable[[Mapping[str, str]], T]
    write: Callable[[Transaction, Mapping[str, str], T], None]
    standalone: NodeFiles[T] | None = None


@dataclass(frozen=True, eq=False)
class Section(Generic[T]):
    """A feature's part of the configuration. Declare it in the package's module `section.py`.

    Only fields that differ from their defaults are stored, under their aliases. TOML has no null,
    so a field that may be None must have None as its default.

    A field of the type `agent.core.operation.Secret` stays out of the CIB, the history and exports.
    It is loaded only by `get_secret_value`, which raises SlipwayError if no reachable member has
    it. Validators should therefore not load it.

    The functions below must not call `change_section`.

    Attributes:
        name: The name of the TOML table.
        type: A pydantic model, or a type such as `dict[str, Model]`.
        default: The value before the first change. It must leave a node as it is.
        apply: `apply(value, node)` makes this node match the value, and returns a sentence for each
            part that it could not apply, or None. It runs after a change, at boot and after a
            join, and is retried every 30 seconds while it returns problems or raises an error. It
            must be idempotent. It is not called until the section has been changed once, and never
            before the result of `take_over` is committed.
        check: `check(old, new)` returns a sentence for each reason to refuse a change, or None; it
            may also raise SlipwayError. It runs on the node that makes the change, for every kind
            of change, including `slipway config apply` and `revert`.
        check_references: `check_references(old, new, read)` is like `check`, for names that other
            sections define. `read` returns a section's value as it is after the change.
        take_over: `take_over(value, node)` returns the value with the settings added that this node
            has in its own files. It runs once after the upgrade, and once after each join. It must
            be idempotent, and change nothing on the node.
        records: The feature's own records, if they hold the value in a cluster.
        confirm_within: `confirm_within(old, new)` returns the seconds after which every node
            reverts this change unless `confirm_section` is called, or 0 if it needs no
            confirmation. Until then, the section accepts only the change back to `old`.
        complete: `complete(current, given)` returns the value from a user's file, with the settings
            decided that it leaves out and whose stored default does not apply to files.
        spell_out: `spell_out(value, data)` adds to an export what `complete` would get wrong.
        add_records: `add_records(transaction, old, new)` adds records to every kind of change.
        table: The key of a table without secrets that has an entry for each guest; see
            agent.configuration.large_sections.
        version: A release raises it to make every node run `take_over` and `apply` once more.
        has_own_settings: Returns whether the node's files have settings for `take_over` again,
            as they can after a rollback and a second upgrade.
    """

    name: str
    type: Any
    default: T
    apply: Callable[[T, str], Iterable[str] | None] | None = None
    check: Callable[[T, T], Iterable[str] | None] | None = None
    take_over: Callable[[T, str], T] | None = None
    records: FeatureRecords[T] | None = None
    confirm_within: Callable[[T, T], int] | None = None
    check_references: Callable[[T, T, SectionReader], Iterable[str]] | None = None
    complete: Callable[[T, T], T] = lambda _current, given: given
    spell_out: Callable[[T, Any], Any] = lambda _value, data: data
    add_records: Callable[[Transaction, T, T], None] | None = None
    table: str = ""
    version: int = 1
    has_own_settings: Callable[[], bool] = bool

    @property
    def origin_key(self) -> str:
        """Its key in the record of the sections that a node has taken over."""
        return self.name if self.version == 1 else f"{self.name}.{self.version}"

    @cached_property
    def adapter(self) -> TypeAdapter[T]:
        """The validator and serializer of the section's values."""
        return TypeAdapter(self.type)


def load_sections() -> dict[str, Section[Any]]:
    """Import the sections, and return them in the order of their names."""
    modules = map(importlib.import_module, SECTIONS)
    found = {x.name: x for each in modules for x in vars(each).values() if isinstance(x, Section)}
    return dict(sorted(found.items()))


class StoredSection(LenientModel):
    """A section's record. Values are JSON, with a reference in the place of each secret.

    Attributes:
        deadline: The time from which `fallback` replaces `value`; 0 once the value is confirmed.
        table: The key of the value's table whose entries have their own records. `fallback` is then
            a difference from the whole value, and `digest` identifies that value.
    """

    value: Any
    deadline: float = 0
    fallback: Any = None
    table: str = ""
    digest: str = ""

    def value_at(self, now: float) -> Any:
        """Return the value that is in force at this time."""
        return self.fallback if 0 < self.deadline <= now else self.value


class Revision(LenientModel):
    """An entry of the history. `before` has the previous value of each section that it changed.

    For the sections in `digests`, it has only the difference that leads to a value of that digest.
    """

    number: int
    time: float
    user: str
    node: str
    summary: str
    before: dict[str, Any]
    digests: dict[str, str] = {}


class Change(Plan):
    """The result of a change. After a dry run, `commands` has the difference as comments.

    Attributes:
        revision: The configuration's revision afterwards.
        difference: The removed and added lines of TOML, without secrets; empty if nothing changed.
        problems: The parts that this node could not apply. The change is committed nevertheless.
        confirm_within: The seconds after which the change is reverted unless it is confirmed.
    """

    revision: int = 0
    difference: tuple[str, ...] = ()
    problems: tuple[str, ...] = ()
    confirm_within: int = 0


class SectionStatus(LenientModel):
    """The outcome of applying a section on one node. `digest` identifies the applied value."""

    digest: str = ""
    problems: tuple[str, ...] = ()


class NodeStatus(LenientModel):
    """What a node has applied since it booted.

    Attributes:
        revision: The last revision that the node has tried to apply; None before the first.
        waiting: The reason why the node cannot read the cluster's configuration at present.
        errors: The failures to take over or copy a part.
    """

    revision: int | None = None
    waiting: str = ""
    errors: tuple[str, ...] = ()
    sections: dict[str, SectionStatus] = {}

    def list_obstacles(self) -> list[str]:
        """Return what the node waits for, and its problems."""
        return [*filter(None, [self.waiting]), *self.list_problems()]

    def list_problems(self) -> list[str]:
        """Return a sentence for each part that is not applied."""
        found = (f"{name}: {x}" for name, each in self.sections.items() for x in each.problems)
        return [*self.errors, *found]
