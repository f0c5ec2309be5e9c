"""Reads sources that may be compressed, and the members of tar archives."""

from __future__ import annotations

import tarfile
from collections.abc import Iterator
from contextlib import AbstractContextManager
from io import BufferedIOBase
from pathlib import Path
from typing import Any

from agent.guests.images.compression import read_decompressed
from agent.importing.model import SourceError

# The limit for long names and extended attributes, which tarfile reads into memory.
MAX_TAR_HEADER_BYTES = 1 << 20
EXTENDED_HEADERS = (
    *(tarfile.XHDTYPE, tarfile.XGLTYPE, tarfile.SOLARIS_XHDTYPE),
    *(tarfile.GNUTYPE_LONGNAME, tarfile.GNUTYPE_LONGLINK),
)


def open_decompressed(path: Path, name: str = "") -> AbstractContextManager[BufferedIOBase]:
    """Open a file's content, and report the progress. Raises SourceError or OSError."""
    return read_decompressed(path, name, SourceError)


class _Member(tarfile.TarInfo):
    """Reports the damage that tarfile would take for the end of the archive."""

    def _proc_member(self, archive: tarfile.TarFile) -> tarfile.TarInfo:
        if self.size < 0 or (self.type in EXTENDED_HEADERS and self.size > MAX_TAR_HEADER_BYTES):
            raise SourceError("the archive is damaged: a header has an invalid size")
        member: tarfile.TarInfo = super()._proc_member(archive)  # type: ignore[misc]
        return member

    @classmethod
    def fromtarfile(cls, archive: tarfile.TarFile) -> _Member:
        try:
            return super().fromtarfile(archive)
        except tarfile.EOFHeaderError:  # type: ignore[attr-defined]
            raise
        except tarfile.EmptyHeaderError:  # type: ignore[attr-defined]
            raise MissingEndError("the archive is truncated: it has no end mark") from None
        except tarfile.HeaderError as error:
            raise SourceError(f"the archive is truncated or damaged: {error}") from None


class MissingEndError(SourceError):
    """A tar archive ends after a member, without the blocks of zeros that mark its end."""


def read_members(stream: BufferedIOBase) -> Iterator[tuple[tarfile.TarFile, tarfile.TarInfo]]:
    """Yield the archive and each of its members, in constant memory. Raises SourceError."""
    options: dict[str, Any] = {"mode": "r:" if stream.seekable() else "r|", "tarinfo": _Member}
    try:
        with tarfile.open(fileobj=stream, **options) as archive:
            while member := archive.next():
                vars(archive)["members"].clear()
                yield archive, member
    except (tarfile.TarError, ValueError, IndexError, OverflowError, RecursionError) as error:
        raise SourceError(f"the archive is truncated or damaged: {error}") from None
