"""The table of guest numbers, and its record."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Annotated

from pydantic import Field

from agent.cluster.store.registry import GUEST_NUMBERS
from agent.core.model import LenientModel
from agent.core.request_fields import Option
from agent.ownership.keys import GuestKind, parse_guest_key

MIN_NUMBER, MAX_NUMBER = 100, 999_999_999
GuestNumber = Annotated[int, Field(ge=MIN_NUMBER, le=MAX_NUMBER)]
NEW_NUMBER = Option("the new guest's number (its VMID); default: a free one", "NUMBER")
_ENTRY = re.compile(r"([0-9]{3,9}):([\w.-]+):([0-9a-f]*)(?::([\w.-]+):([\w.-]*))?")


@dataclass(frozen=True)
class Entry:
    """A number and its guest. If the guest no longer exists, the number is free.

    Attributes:
        identity: A checksum of a VM's UUID, which identifies it after libvirt has renamed it.
        holder: The node that is creating or renaming the guest.
        new_key: The guest's key after the renaming.
    """

    number: int
    key: str
    identity: str = ""
    holder: str = ""
    new_key: str = ""


@dataclass(frozen=True)
class NumberTable:
    """All entries, oldest first. Each change raises the revision."""

    revision: int = 0
    entries: tuple[Entry, ...] = ()


class NodeNumbers(LenientModel):
    """What only a node itself knows about its guests' numbers.

    Attributes:
        keys: Its guests, including those that the other members do not know yet.
        held: The numbers of the guests that it is creating or renaming now.
        former: The numbers that its guests had while it was standalone, by key.
    """

    keys: frozenset[str] = frozenset()
    held: frozenset[int] = frozenset()
    former: dict[str, int] = {}


@dataclass(frozen=True)
class NumberedGuest:
    """A guest with its number and its current node."""

    number: int
    key: str
    node: str

    @property
    def kind(self) -> GuestKind:
        """Whether it is a VM or a container."""
        return parse_guest_key(self.key)[0]

    @property
    def name(self) -> str:
        """The guest's name."""
        return parse_guest_key(self.key)[1]


def _parse_table(text: str) -> NumberTable:
    """A damaged entry is skipped, so that the other guests keep their numbers."""
    revision, _, words = text.partition(";")
    matches = filter(None, map(_ENTRY.fullmatch, words.split()))
    entries = (Entry(int(each[1]), *each.groups("")[1:]) for each in matches)
    return NumberTable(int(revision) if revision.isdecimal() else 0, tuple(entries))


def _format_table(table: NumberTable) -> str:
    words = (
        f"{x.number}:{x.key}:{x.identity}" + (f":{x.holder}:{x.new_key}" if x.holder else "")
        for x in table.entries
    )
    return f"{table.revision};{' '.join(words)}"


TABLE = GUEST_NUMBERS.with_codec(_parse_table, _format_table)
