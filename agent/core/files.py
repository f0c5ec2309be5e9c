"""Writing of files so that a reader, or the machine after a power cut, sees all or nothing."""

from __future__ import annotations

import os
import secrets
from dataclasses import dataclass
from pathlib import Path


def temporary_path(path: Path) -> Path:
    """Return a hidden name beside the file that no other writer uses."""
    return path.with_name(f".{path.name[:50]}.{secrets.token_hex(6)}.new")


def write_atomically(path: Path, text: str | bytes, *, mode: int = 0o644) -> None:
    """Replace the file's content in one step that survives a power cut.

    The text goes to a hidden file beside it, is forced to disk, and takes the file's place by a
    rename; the folder is made if needed and forced to disk as well. Of two writers at the same
    time, the later rename wins. Raises OSError.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    new = temporary_path(path)
    try:
        with open(new, "xb", opener=_private) as stream:
            stream.write(text.encode() if isinstance(text, str) else text)
            stream.flush()
            os.fchmod(stream.fileno(), mode)
            os.fsync(stream.fileno())
        os.replace(new, path)
    finally:
        new.unlink(missing_ok=True)
    folder = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)


def _private(path: str, flags: int) -> int:
    # Nobody else reads it before its mode is set.
    return os.open(path, flags, 0o600)


@dataclass(frozen=True)
class FileBefore:
    """A file as it was before somebody wrote it. content: None where there was none."""

    path: Path
    content: bytes | None
    mode: int = 0

    @classmethod
    def read(cls, path: str) -> FileBefore:
        """Remember it. Raises OSError."""
        file = Path(path)
        try:
            return cls(file, file.read_bytes(), os.stat(file).st_mode & 0o7777)
        except FileNotFoundError:
            return cls(file, None)

    def restore(self) -> None:
        """Write it as it was, or remove it where it was not."""
        if self.content is None:
            self.path.unlink(missing_ok=True)
        else:
            write_atomically(self.path, self.content, mode=self.mode)
