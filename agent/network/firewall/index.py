"""The firewall's settings with one line for each guest, group and address set. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import Any

from agent.network.firewall.model import FirewallConfig


def format_index(config: FirewallConfig) -> str:
    """Format the entries on which guests' chains depend."""
    tables = config.model_dump(exclude_defaults=True)
    return "\n" + "".join(
        f"{level} {name}\t{json.dumps(entry)}\n"
        for level in ("guest", "group", "address_set")
        for name, entry in tables.get(level, {}).items()
    )


def select_guests(index: str, names: Iterable[str]) -> FirewallConfig:
    """Return the settings that some guests use. Raises ValueError if one is missing.

    The address sets of their rules are empty, because the loaded table has them.
    """

    def read(level: str, name: str) -> Any:
        start = index.index(key := f"\n{level} {name}\t") + len(key)
        return json.loads(index[start : index.index("\n", start)])

    def collect(entries: Iterable[Any], *keys: str) -> list[Any]:
        return [each for entry in entries for key in keys for each in entry.get(key, ())]

    guests = {name: read("guest", name) for name in names}
    rules = collect(guests.values(), "rule")
    groups = {x["group"]: read("group", x["group"]) for x in rules if "group" in x}
    words = collect([*rules, *collect(groups.values(), "rule")], "source", "destination")
    sets: dict[str, Any] = {word[1:]: {} for word in words if word[0] == "@"}
    own = collect(guests.values(), "addresses")
    sets |= {word[1:]: read("address_set", word[1:]) for word in own if word[0] == "@"}
    return FirewallConfig(enabled=True, guest=guests, group=groups, address_set=sets)
