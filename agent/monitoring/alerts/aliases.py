"""Expands local recipients, such as root, with /etc/aliases as dma does."""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import Path

from agent.core.text_encoding import decode_text

ALIASES_PATH = Path("/etc/aliases")


def expand_recipients(recipients: Iterable[str], fqdn: str) -> tuple[list[str], list[str]]:
    """Return the remote addresses and the local users that receive the mail."""
    aliases = _read_aliases()
    remote, local = [], []
    seen, waiting = set(), list(recipients)
    while waiting:
        name = waiting.pop(0).removesuffix(f"@{fqdn}").removesuffix("@localhost")
        if name in seen:
            continue
        seen.add(name)
        if "@" in name:
            remote.append(name)
        elif aliases.get(name, [name]) in ([name], [f"{name}@{fqdn}"], [f"{name}@localhost"]):
            local.append(name)
        else:
            waiting += aliases[name]
    return remote, local


def _read_aliases() -> dict[str, list[str]]:
    try:
        text = decode_text(ALIASES_PATH.read_bytes(), "replace")
    except FileNotFoundError:
        return {}
    # A line that starts with white space continues the previous one.
    lines = re.sub(r"\n[ \t]+", " ", re.sub(r"#.*", "", text)).splitlines()
    entries = (line.partition(":") for line in lines)
    aliases = {name.strip(): re.findall(r"[^\s,]+", targets) for name, _, targets in entries}
    return {name: targets for name, targets in aliases.items() if targets}
