"""Fits a lost cluster's repositories to the one that has been connected for the recovery.

That one works, whereas the saved locations may be lost, so it keeps its location and its login.
"""

from __future__ import annotations

import tomllib
from pathlib import Path
from typing import Any

from agent.backup.repository.section import SECTION
from agent.configuration.backup import export_with_secrets
from agent.configuration.document import format_document
from agent.configuration.model import load_sections
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.progress import report_note
from agent.core.toml import read_exported_toml

# Each repository's table in a configuration file, with its secrets.
Tables = dict[str, dict[str, Any]]
CONNECTION = ("location", "password", "username", "secret", "host-key", "ca-certificate", "region")


def export_repositories() -> str:
    """Return the present repositories as TOML, with their secrets."""
    return export_with_secrets(load_sections().keys() - {SECTION.name})


def keep_connection(saved: Tables, name: str, connected: dict[str, Any]) -> Tables:
    """Return the saved repositories with the connected one among them. Pure.

    It gets the other settings of the saved repository that it is known to be. A copy therefore
    never gets the retention of the original whose name it has taken.
    """
    same = [x for x in saved if saved[x].get("location") == connected["location"]]
    keys: tuple[str, ...] = CONNECTION
    if same and name not in saved:
        name = same[0]
    elif not same:
        keys = (*CONNECTION, "maintenance-node")
        if [x for x in saved if saved[x].get("password") == connected["password"]] == [name]:
            same = [name]
    own = {x: each for x, each in (saved[same[0]] if same else connected).items() if x not in keys}
    own = {x: connected[x] for x in keys if x in connected} | own
    tables = {x: dict(each) for x, each in saved.items() if x not in same} | {name: own}
    for key, table in tables.items():
        if (copy := table.get("copy-to")) == key or copy in same and copy != name:
            del table["copy-to"]
    return tables


def fit_file(path: Path, name: str) -> None:
    """Keep the connection of the repository `name` in a file of saved repositories."""
    if tables := find_changes(path, name):
        original = path.with_suffix(".original.toml")
        write_atomically(original, path.read_text())
        write_atomically(path, format_document({SECTION.name: tables}))
        report_note(f"{path} keeps {name} as it is connected now; the saved file is {original}")


def find_changes(path: Path, name: str) -> Tables | None:
    """Return what a file must contain to keep the repository `name`; None if it needs no change."""
    connected = tomllib.loads(export_repositories()).get(SECTION.name, {}).get(name)
    try:
        saved = read_exported_toml(path)[SECTION.name]
    except (FileNotFoundError, SlipwayError, KeyError):
        # `config apply` explains what is wrong with the file.
        return None
    tables = keep_connection(saved, name, connected) if connected else saved
    return None if tables == saved else tables
