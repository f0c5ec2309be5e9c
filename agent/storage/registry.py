"""The configured storages in /etc/slipway/storages: a file for each, and an optional secret."""

from __future__ import annotations

from pathlib import Path

from pydantic import ValidationError

from agent.core import schema_version
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.template import render
from agent.core.text_encoding import decode_file, drop_blank_lines
from agent.core.toml import TomlError, parse_toml
from agent.core.toml_errors import explain_invalid_file
from agent.storage.model import Storage, parse_storage

FOLDER = Path("/etc/slipway/storages")
OTHER_NODE_HINT = "for the storages of another node, add --node NODE"


def config_path(name: str, folder: Path = FOLDER) -> Path:
    return folder / f"{name}.toml"


def secret_path(name: str, folder: Path = FOLDER) -> Path:
    """Return the path of the storage's password or key. Only root can read that file."""
    return folder / f"{name}.secret"


def load(folder: Path = FOLDER) -> dict[str, Storage]:
    """Read every configured storage by name. Raises SlipwayError if a file is invalid."""
    return {path.stem: _read(path) for path in sorted(folder.glob("*.toml"))}


def _read(path: Path) -> Storage:
    return parse_file(decode_file(path.read_bytes(), path), path)


def read_secret(name: str, folder: Path = FOLDER) -> str:
    """Return the storage's password or key; empty if it has none. Raises OSError, SlipwayError."""
    path = secret_path(name, folder)
    try:
        return drop_blank_lines(decode_file(path.read_bytes(), path))
    except FileNotFoundError:
        return ""


def parse_file(text: str, path: Path = FOLDER) -> Storage:
    """Parse the text of a storage's file. Raises SlipwayError."""
    try:
        return parse_storage(schema_version.strip_schema_version(parse_toml(text), path))
    except (TomlError, ValidationError) as error:
        reason = explain_invalid_file(error)
        raise SlipwayError(f"the storage is not valid: {reason}", where=str(path)) from error


def render_storage(storage: Storage) -> str:
    """Render the storage's configuration file."""
    values = storage.model_dump(mode="json", exclude_none=True)
    return render("agent/etc/slipway/storages/storage.toml", storage=values)


def save(name: str, storage: Storage, secret: str, folder: Path = FOLDER) -> None:
    """Save a storage. The secret is written first, so a configured storage always has it."""
    if secret:
        write_atomically(secret_path(name, folder), secret)
    write_atomically(config_path(name, folder), render_storage(storage), mode=0o644)


def delete_storage_config(name: str, folder: Path = FOLDER) -> None:
    """Delete a storage's configuration file and secret."""
    config_path(name, folder).unlink(missing_ok=True)
    secret_path(name, folder).unlink(missing_ok=True)
