"""This node's secret files, and what it remembers about them."""

from __future__ import annotations

from contextlib import AbstractContextManager, suppress
from pathlib import Path

from pydantic import ValidationError

from agent.access.sign_in import query
from agent.access.sign_in.owned_files import STATE_PATH
from agent.access.sign_in.second_factors.model import (
    Fingerprints,
    is_account_file,
    is_intact,
    take_fingerprints,
)
from agent.core.errors import TransientError
from agent.core.files import temporary_path, write_atomically
from agent.core.lock import file_lock
from agent.core.model import LenientModel
from agent.node import second_factor


class Memory(LenientModel):
    """What a node remembers, by account.

    Attributes:
        unused: The codes that no version of the file has lacked, even if the file is gone now.
        removals: The ID of the last removal that the node has carried out.
    """

    unused: dict[str, Fingerprints] = {}
    removals: dict[str, str] = {}


def locate_folder() -> Path:
    """Return the directory in which PAM reads the secrets."""
    return query.locate(str(second_factor.FOLDER))


def lock_secrets() -> AbstractContextManager[None]:
    """Exclude the agent's other writers. PAM takes no lock."""
    return file_lock(query.locate("/run/slipway/second-factors.lock"))


def read_secrets() -> dict[str, str]:
    """Return each account's file. Raises OSError."""
    found = {}
    for path in sorted(locate_folder().glob("*")):
        with suppress(FileNotFoundError, IsADirectoryError):
            if is_account_file(path.name):
                found[path.name] = path.read_text(errors="replace")
    return found


def replace_secret(user: str, before: str | None, text: str) -> None:
    """Write an account's file, unless a login has changed it. Raises TransientError or OSError."""
    path = locate_folder() / user
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    staged = temporary_path(path)
    try:
        write_atomically(staged, text, mode=0o400)
        if (path.read_text(errors="replace") if path.exists() else None) != before:
            raise TransientError(f"{user} has logged in while the second factor was being changed")
        staged.replace(path)
    finally:
        staged.unlink(missing_ok=True)


def delete_own_secret(user: str) -> None:
    """Delete an account's file, if it has one, and remember its fingerprints. Raises OSError."""
    with lock_secrets():
        if user in (secrets := read_secrets()):
            (locate_folder() / user).unlink(missing_ok=True)
            remember_used_codes(secrets)


def remember_used_codes(secrets: dict[str, str]) -> Memory:
    """Add the current files to the node's memory, and return it. Raises OSError."""
    memory = _read_memory()
    unused = {
        user: take_fingerprints(text).without_used(memory.unused.get(user))
        for user, text in secrets.items()
        if is_intact(text)
    }
    return _save_memory(memory.model_copy(update={"unused": memory.unused | unused}))


def remember_removal(user: str, removal: str) -> None:
    """Record that this node has carried out a removal. Raises OSError."""
    memory = _read_memory()
    _save_memory(memory.model_copy(update={"removals": memory.removals | {user: removal}}))


def _read_memory() -> Memory:
    try:
        return Memory.model_validate_json(_locate_memory().read_bytes())
    except (FileNotFoundError, ValidationError):
        return Memory()


def _save_memory(memory: Memory) -> Memory:
    if memory != _read_memory():
        write_atomically(_locate_memory(), memory.model_dump_json())
    return memory


def _locate_memory() -> Path:
    return query.locate(STATE_PATH) / "secrets.json"
