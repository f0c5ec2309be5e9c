"""Reads files that may be compressed, and the members of tar archives."""

from __future__ import annotations

import os
import tarfile
from collections.abc import Iterator
from contextlib import contextmanager
from io import BufferedIOBase
from pathlib import Path
from typing import Any

from agent.core.errors import CommandFailed
from agent.core.process import stream_output
from agent.core.progress import Meter, metering
from agent.importing.model import SourceError

GZIP_MAGIC = b"\x1f\x8b\x08"
DECOMPRESSORS = {
    b"\x28\xb5\x2f\xfd": "zstd",
    # pzstd begins with a skippable frame.
    b"\x50\x2a\x4d\x18": "zstd",
    GZIP_MAGIC: "gzip",
    b"\x89LZO\0": "lzop",
    b"\xfd7zXZ\0": "xz",
}
CHUNK_BYTES = 1 << 20
# The limit for long names and extended attributes, which tarfile reads into memory.
MAX_TAR_HEADER_BYTES = 1 << 20
EXTENDED_HEADERS = (
    *(tarfile.XHDTYPE, tarfile.XGLTYPE, tarfile.SOLARIS_XHDTYPE),
    *(tarfile.GNUTYPE_LONGNAME, tarfile.GNUTYPE_LONGLINK),
)


def find_decompressor(path: Path) -> str:
    """Return the program that decompresses a file, or "" if it is not compressed."""
    with path.open("rb") as file:
        head = file.read(8)
    return next((name for magic, name in DECOMPRESSORS.items() if head.startswith(magic)), "")


@contextmanager
def open_decompressed(path: Path, name: str = "") -> Iterator[BufferedIOBase]:
    """Yield a file's content, and report the progress. Raises SourceError or OSError.

    The compression's checksum is verified if the block reads to the end.
    """
    program, size = find_decompressor(path), path.stat().st_size
    with path.open("rb") as file:
        # The decompressor shares the file's position.
        meter = Meter(
            f"Reading {name or path.name}", lambda: (os.lseek(number, 0, os.SEEK_CUR), size)
        )
        number = file.fileno()
        with metering(meter):
            if not program:
                yield file
                return
            try:
                with stream_output([program, "--decompress", "--stdout"], file) as stream:
                    yield stream
            except CommandFailed as error:
                if error.argv[0] != program:
                    raise
                raise SourceError("the file is truncated or damaged", hint=error.output) from None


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
