"""Snippets: small files for cloud-init, in the directory `snippets` of a storage.

Terraform writes them there over SSH, so every regular file in that directory is one.
"""

from __future__ import annotations

import os
import re
import stat
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.text_encoding import decode_file
from agent.guest_model.cloud_init import MAX_RECORD_BYTES
from agent.guests.images.store import FILE_NAME, select_folders

FOLDER = "snippets"


class Snippet(LenientModel):
    """A snippet. `changed` is in seconds since the epoch."""

    storage: str
    name: str
    path: Path
    size_bytes: int
    changed: int


def locate_snippet(reference: str) -> Path:
    """Return the path of the snippet STORAGE:NAME, which need not exist. Raises SlipwayError."""
    storage, _, name = reference.partition(":")
    if not storage or not re.fullmatch(FILE_NAME, name):
        raise SlipwayError(
            f"invalid snippet: {reference[:200]!r}",
            hint="Write STORAGE:NAME, with letters, digits and the characters ._+~- in the name.",
            code=ErrorCode.INVALID,
        )
    folder = select_folders(storage)[storage] / FOLDER
    if folder.is_symlink():
        raise SlipwayError("it is a symbolic link", where=str(folder), code=ErrorCode.INVALID)
    return folder / name


def list_snippets(storage: str = "") -> tuple[Snippet, ...]:
    """Return the snippets in one storage, or in all. Raises SlipwayError."""
    return tuple(
        Snippet(
            storage=name,
            name=path.name,
            path=path,
            size_bytes=seen.st_size,
            changed=int(seen.st_mtime),
        )
        for name, folder in select_folders(storage).items()
        for path in sorted(folder.glob(f"{FOLDER}/*"))
        if re.fullmatch(FILE_NAME, path.name) and stat.S_ISREG((seen := path.lstat()).st_mode)
    )


def find_snippet(reference: str) -> Path:
    """Return the path of the existing snippet STORAGE:NAME. Raises SlipwayError."""
    path = locate_snippet(reference)
    if not os.path.lexists(path):
        raise SlipwayError(
            f"this node has no snippet {reference}",
            hint="To list the snippets, run: slipway snippet list",
            code=ErrorCode.NOT_FOUND,
        )
    return path


def read_snippet(reference: str) -> str:
    """Return the text of the snippet STORAGE:NAME. Raises SlipwayError or OSError."""
    return read_snippet_file(find_snippet(reference), reference)


def read_snippet_file(path: Path, name: str) -> str:
    """Read a small text file. A link could lead to any file of the node, so none is followed."""
    if not stat.S_ISREG(path.lstat().st_mode):
        raise SlipwayError("it is not a regular file", where=name, code=ErrorCode.INVALID)
    with open(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
        content = file.read(MAX_RECORD_BYTES + 1)
    check_size(len(content), name)
    return decode_file(content, name)


def check_size(size: int, name: str) -> None:
    """Raise SlipwayError if a snippet of this many bytes could not be used."""
    if size > MAX_RECORD_BYTES:
        raise SlipwayError(
            f"a snippet has at most {MAX_RECORD_BYTES >> 10} KiB",
            where=name,
            hint="Let it load its content from a server with #include.",
            code=ErrorCode.INVALID,
        )
