"""Atomic file writes: a reader, or the node after a power loss, sees the old or the new content."""

from __future__ import annotations

import errno
import os
import secrets
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryFile

from agent.core.progress import warn


def temporary_path(path: Path) -> Path:
    """Return a hidden name beside the file that no other writer uses."""
    return path.with_name(f".{path.name[:50]}.{secrets.token_hex(6)}.new")


def list_written_files(folder: Path) -> list[Path]:
    """Return a directory's entries except hidden ones, which may still be being written."""
    return list(folder.glob("[!.]*"))


def write_atomically(path: Path, text: str | bytes, *, mode: int = 0o600, group: int = -1) -> None:
    """Replace a file's content atomically and durably, creating its directory if needed.

    The text is written to a hidden file, synced, and renamed; then the directory is synced. If two
    writers race, the later rename wins. The file is private unless `mode` says otherwise, as it
    must if another account reads it, including a daemon's. `group` is the ID of its group, if that
    is not the default. Raises OSError.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    new = temporary_path(path)
    try:
        with open(new, "xb", opener=open_private) as stream:
            stream.write(text.encode() if isinstance(text, str) else text)
            stream.flush()
            if group != -1:
                os.fchown(stream.fileno(), -1, group)
            os.fchmod(stream.fileno(), mode)
            os.fsync(stream.fileno())
        os.replace(new, path)
    except OSError as error:
        error.filename = error.filename or str(path)
        raise
    finally:
        new.unlink(missing_ok=True)
    folder = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)


def write_if_changed(path: Path, text: str | bytes, *, mode: int = 0o600, group: int = -1) -> bool:
    """Write a file atomically unless it has this content and group; return whether it was written.

    Permissions beyond `mode` are removed in any case.
    """
    with suppress(FileNotFoundError):
        content = text.encode() if isinstance(text, str) else text
        if path.read_bytes() == content and group in (-1, path.stat().st_gid):
            if path.stat().st_mode & 0o777 & ~mode:
                path.chmod(mode)
            return False
    write_atomically(path, text, mode=mode, group=group)
    return True


def check_free_space(folder: Path) -> None:
    """Raise OSError unless 16 MiB can be written there. Reported sizes include reserves."""
    with TemporaryFile(dir=folder) as probe:
        os.posix_fallocate(probe.fileno(), 0, 16 << 20)


@contextmanager
def tolerate_full_disk(consequence: str) -> Iterator[None]:
    """Only warn if the block runs out of space. What frees space must not need any."""
    try:
        yield
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        warn(f"{consequence}: {error.strerror}")


def open_private(path: str, flags: int) -> int:
    """An `opener` for `open`: other accounts cannot open the file that it creates."""
    return os.open(path, flags, 0o600)


@dataclass(frozen=True)
class OriginalFileState:
    """A file's content and mode before a change. `content` is None if the file did not exist."""

    path: Path
    content: bytes | None
    mode: int = 0

    @classmethod
    def read(cls, path: str) -> OriginalFileState:
        file = Path(path)
        try:
            return cls(file, file.read_bytes(), os.stat(file).st_mode & 0o7777)
        except FileNotFoundError:
            return cls(file, None)

    def restore(self) -> None:
        """Restore the saved content, or delete the file if it did not exist before."""
        if self.content is None:
            self.path.unlink(missing_ok=True)
        else:
            write_atomically(self.path, self.content, mode=self.mode)


@contextmanager
def expose_as_file(text: str) -> Iterator[str]:
    """Yield a path with this content, which only the same user can open."""
    with open(os.memfd_create("slipway"), "w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        yield f"/proc/{os.getpid()}/fd/{file.fileno()}"
