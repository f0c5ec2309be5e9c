"""Countries with their time zones and keyboard layouts, from the local time zone database."""

from __future__ import annotations

from functools import cache
from pathlib import Path
from zoneinfo import TZPATH

# The keyboard layouts whose code in the answer file differs from the country code.
KEYBOARD_BY_COUNTRY = {
    "at": "de",
    "au": "en-us",
    "be": "fr-be",
    "br": "pt-br",
    "ca": "en-us",
    "ch": "de-ch",
    "gb": "en-gb",
    "ie": "en-gb",
    "li": "de-ch",
    "lu": "fr-ch",
    "us": "en-us",
}


@cache
def _rows(name: str) -> tuple[tuple[str, ...], ...]:
    """Read a table of the time zone database. The result is empty if the table is missing."""
    for folder in TZPATH:
        path = Path(folder, name)
        if path.is_file():
            lines = path.read_text(encoding="utf-8").splitlines()
            return tuple(tuple(x.split("\t")) for x in lines if x and x[0] != "#")
    return ()


def country_names() -> dict[str, str]:
    """Return the country names by lower-case ISO code, sorted by name."""
    named = {row[0].lower(): row[1] for row in _rows("iso3166.tab")}
    return dict(sorted(named.items(), key=lambda item: item[1]))


def country_timezones(country: str) -> list[str]:
    """Return a country's time zones, starting with the most populous."""
    return [row[2] for row in _rows("zone.tab") if row[0] == country.upper()]


def default_keyboard(country: str, known: tuple[str, ...]) -> str:
    """Return the country's usual keyboard layout if it is in `known`, otherwise "en-us"."""
    code = KEYBOARD_BY_COUNTRY.get(country, country)
    return code if code in known else "en-us"
