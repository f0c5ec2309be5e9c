"""Reads the values of a foreign configuration, and records which of its settings were not read."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import TypeVar

from agent.importing.model import SourceError

MAX_TEXT_BYTES = 4 << 20
TRUE, FALSE = ("1", "true", "yes", "on"), ("0", "false", "no", "off")
T = TypeVar("T")


def decode_configuration(data: bytes, code_page: str = "") -> str:
    """Decode another hypervisor's file, which may declare a code page. Raises SourceError.

    VMware on Windows writes code pages, and an editor may save the file as Unicode without changing
    the declaration.
    """
    if len(data) > MAX_TEXT_BYTES:
        raise SourceError(f"the configuration is larger than {MAX_TEXT_BYTES >> 20} MiB")
    # The library costs the node's service memory, and only imports need it.
    from bs4.dammit import UnicodeDammit

    # Latin-1 also has the five bytes that Windows lacks, so the library never guesses.
    encodings = ["utf-8", code_page or "utf-8", "windows-1252", "latin-1"]
    # It would turn an empty file into the text "b''".
    text = UnicodeDammit(data, user_encodings=encodings).unicode_markup if data else ""
    return re.sub("\r\n?", "\n", text or "")


def split_lines(text: str) -> list[str]:
    """Return the lines that are not blank, without surrounding space."""
    return [line for each in re.split("[\r\n]", text) if (line := each.strip())]


def keep_printable(text: str) -> str:
    """Remove the characters that XML cannot hold or that a terminal would obey."""
    return "".join(each for each in text if each.isprintable() or each in "\n\t")


def keep_one_line(text: str) -> str:
    """Remove what `keep_printable` removes, and also line breaks and tabs."""
    return "".join(filter(str.isprintable, text))


def parse_number(text: str, where: str, low: int, high: int) -> int:
    """Parse a decimal number within limits. Raises SourceError."""
    if not re.fullmatch("[0-9]{1,20}", text) or not low <= int(text) <= high:
        raise SourceError(f"{text[:40]!r} is not a number from {low} to {high}", where=where)
    return int(text)


class Settings:
    """Values by key. A key counts as left out until a method has taken its value.

    Methods raise SourceError if a value is invalid.
    """

    def __init__(self, values: Mapping[str, str], prefix: str = "") -> None:
        self.values = dict(values)
        self._prefix = prefix
        self._unread = dict.fromkeys(values)
        self._children: list[Settings] = []

    def __contains__(self, key: str) -> bool:
        return key in self.values

    def take(self, key: str, default: str = "") -> str:
        """Take a text."""
        self._unread.pop(key, None)
        return self.values.get(key) or default

    def take_number(self, key: str, default: int, low: int, high: int) -> int:
        """Take a whole number."""
        text = self.take(key)
        return parse_number(text, self._prefix + key, low, high) if text else default

    def take_flag(self, key: str, default: bool = False) -> bool:
        """Take a boolean."""
        text = self.take(key).lower()
        if text and text not in (*TRUE, *FALSE):
            raise SourceError(f"{text[:40]!r} is neither true nor false", where=self._prefix + key)
        return text in TRUE if text else default

    def take_choice(self, key: str, choices: Mapping[str, T], default: T) -> T:
        """Take and translate a value. One that is not among the choices is left out."""
        if self.values.get(key, "").lower() in choices:
            return choices[self.take(key).lower()]
        return default

    def take_match(self, key: str, pattern: str) -> str:
        """Take a text. One that does not match the pattern is left out."""
        return self.take(key) if re.fullmatch(pattern, self.values.get(key, "")) else ""

    def take_options(self, key: str, first: str = "") -> Settings:
        """Take a list such as "a,b=c". An item without a name gets the name `first`."""
        items = (item.partition("=") for item in self.take(key).split(",") if item.strip())
        values = {
            (name.strip() if sign else first): (value if sign else name).strip()
            for name, sign, value in items
        }
        self._children.append(Settings(values, f"{self._prefix}{key}."))
        return self._children[-1]

    def list_numbered(self, stem: str, count: int) -> Iterator[tuple[int, str]]:
        """Yield the number and key of the settings STEM0, STEM1 and so on that exist."""
        return ((n, f"{stem}{n}") for n in range(count) if f"{stem}{n}" in self.values)

    def ignore(self, pattern: str = ".*") -> None:
        """Take the keys that match, because they say nothing about the guest."""
        self._unread = {key: None for key in self._unread if not re.fullmatch(pattern, key)}

    def list_left_out(self) -> list[str]:
        """Return the keys and options that were not taken."""
        own = [keep_one_line(self._prefix + key)[:100] for key in self._unread]
        return own + [key for child in self._children for key in child.list_left_out()]
