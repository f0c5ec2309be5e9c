"""The node's template store: a directory of archives with SHA256SUMS, like a directory source.

A file is complete and verified if it exists and SHA256SUMS lists it. Partial downloads are in a
hidden directory, named by digest, so that only the same content is resumed.
"""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from agent.core.errors import ErrorCode
from agent.core.files import temporary_path, write_atomically
from agent.core.lock import file_lock
from agent.guests.templates import sha256sums
from agent.guests.templates.catalogue import (
    TemplateError,
    check_name,
    expand_with_default_arch,
    find_archive_suffix,
)

STORE_DIR = Path("/var/lib/slipway/templates")
PARTIAL_DIR_NAME = ".partial"


@dataclass(frozen=True)
class StoredTemplate:
    """A stored template. `sha256` is hexadecimal, and `fetched` is the time of its download."""

    name: str
    path: Path
    sha256: str
    size_bytes: int
    fetched: datetime


class TemplateStore:
    """The templates in a directory. Several processes may use it at once."""

    def __init__(self, folder: Path = STORE_DIR) -> None:
        self.folder = folder

    def entries(self) -> tuple[StoredTemplate, ...]:
        """Return all templates, sorted by name. Raises TemplateError if SHA256SUMS is damaged."""
        return tuple(
            StoredTemplate(
                sha256sums.template_name_from_path(path),
                self.folder / path,
                digest,
                status.st_size,
                datetime.fromtimestamp(status.st_mtime, UTC),
            )
            for path, digest in sorted(self._digests().items())
            if (status := _status(self.folder / path))
        )

    def find(self, name: str) -> StoredTemplate | None:
        """Return the named template or None; the architecture is optional. Raises TemplateError."""
        known = {entry.name: entry for entry in self.entries()}
        return next(
            (known[spelling] for spelling in expand_with_default_arch(name) if spelling in known),
            None,
        )

    def get(self, name: str) -> StoredTemplate:
        """Return the named template. Raises TemplateError if it is not stored."""
        entry = self.find(name)
        if entry is None:
            raise TemplateError(
                f"the node has no template {name}",
                hint=f"run: slipway template download {name}",
                code=ErrorCode.NOT_FOUND,
            )
        return entry

    def prepare_partial_folder(self) -> Path:
        """Return the directory for new files, after closing the store to other accounts.

        Templates may hold keys. The store's group is that of the server for other members.
        """
        folder = self.folder / PARTIAL_DIR_NAME
        folder.mkdir(parents=True, exist_ok=True)
        self.folder.chmod(0o750)
        return folder

    @contextmanager
    def partial(self, key: str) -> Iterator[Path]:
        """Lock and yield the path for the partial download with the digest `key`.

        Raises TemplateError for a key that is not a plain file name.
        """
        if not re.fullmatch("[0-9A-Za-z]{1,128}", key):
            raise TemplateError(f"invalid template digest: {key[:200]!r}")
        folder = self.prepare_partial_folder()
        with file_lock(folder / f"{key}.lock"):
            yield folder / key

    def keep(self, name: str, suffix: str, file: Path) -> StoredTemplate:
        """Move a verified file from the same file system into the store under this name.

        Raises TemplateError for a name that would lead out of the store.
        """
        check_name(name)
        with file.open("rb") as stream:
            digest = hashlib.file_digest(stream, "sha256").hexdigest()
            os.fsync(stream.fileno())
        path = self.folder / f"{name}{suffix}"
        path.parent.mkdir(parents=True, exist_ok=True)
        with self._change() as digests:
            # After a crash before the rename, the name has no file and counts as missing.
            path.unlink(missing_ok=True)
            digests[f"{name}{suffix}"] = digest
        os.replace(file, path)
        return self.get(name)

    def remove(self, name: str) -> None:
        """Delete a template. Raises TemplateError if it is not stored."""
        entry = self.get(name)
        with self._change() as digests:
            # The file goes first, because a file without a digest would never be listed.
            entry.path.unlink()
            del digests[str(entry.path.relative_to(self.folder))]

    def with_digest(self, sha256: str) -> StoredTemplate | None:
        """Return a template with this content, whatever its name."""
        return next((entry for entry in self.entries() if entry.sha256 == sha256), None)

    def also_call(self, entry: StoredTemplate, name: str) -> StoredTemplate:
        """Give a template another name, as a hard link."""
        link = temporary_path(self.folder / PARTIAL_DIR_NAME / entry.sha256)
        os.link(entry.path, link)
        try:
            return self.keep(name, find_archive_suffix(entry.path.name), link)
        finally:
            link.unlink(missing_ok=True)

    def _digests(self) -> dict[str, str]:
        file = self.folder / sha256sums.FILE_NAME
        return sha256sums.parse(file.read_text(), str(file)) if file.exists() else {}

    @contextmanager
    def _change(self) -> Iterator[dict[str, str]]:
        self.folder.mkdir(parents=True, exist_ok=True)
        with file_lock(self.folder / ".lock"):
            digests = self._digests()
            yield digests
            write_atomically(
                self.folder / sha256sums.FILE_NAME, sha256sums.format_digests(digests), mode=0o644
            )


def _status(path: Path) -> os.stat_result | None:
    try:
        return path.stat()
    except FileNotFoundError:
        return None
