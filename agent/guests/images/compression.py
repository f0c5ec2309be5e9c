"""Reads files that may be compressed."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from io import BufferedIOBase
from pathlib import Path

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.files import temporary_path
from agent.core.process import stream_output
from agent.core.progress import Meter, metering
from agent.guests.images.formats import MAX_DISK_BYTES, ImageError
from agent.guests.templates.free_space import reserve_space

GZIP_MAGIC = b"\x1f\x8b\x08"
DECOMPRESSORS = {
    b"\x28\xb5\x2f\xfd": "zstd",
    # pzstd begins with a skippable frame.
    b"\x50\x2a\x4d\x18": "zstd",
    GZIP_MAGIC: "gzip",
    b"\x89LZO\0": "lzop",
    b"\xfd7zXZ\0": "xz",
    **{b"BZh%d1AY&" % level: "bzip2" for level in range(1, 10)},
}
CHUNK_BYTES = 1 << 20
SUFFIXES = (".gz", ".zst", ".lzo", ".xz", ".bz2")


def find_decompressor(path: Path) -> str:
    """Return the program that decompresses a file, or "" if it is not compressed."""
    with path.open("rb") as file:
        head = file.read(8)
    return next((name for magic, name in DECOMPRESSORS.items() if head.startswith(magic)), "")


@contextmanager
def read_decompressed(
    path: Path, name: str = "", error_type: type[SlipwayError] = ImageError
) -> Iterator[BufferedIOBase]:
    """Yield a file's content, and report the progress. Raises `error_type` or OSError.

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
                raise error_type("the file is truncated or damaged", hint=error.output) from None


def remove_suffix(name: str) -> str:
    """Return the name of a file after its decompression."""
    return name.rpartition(".")[0] if name.endswith(SUFFIXES) else name


def decompress_in_place(partial: Path, name: str) -> None:
    """Replace a compressed file with its content. Raises SlipwayError or OSError."""
    if not find_decompressor(partial):
        return
    plain = temporary_path(partial.with_name("image"))
    try:
        with read_decompressed(partial, name) as stream, plain.open("xb") as file:
            while chunk := stream.read(CHUNK_BYTES):
                reserve_space(plain, 0, None)
                if file.tell() > MAX_DISK_BYTES:
                    raise ImageError(
                        f"the file has more than {MAX_DISK_BYTES >> 40} TiB", where=name
                    )
                if chunk.count(0) == len(chunk):
                    file.seek(len(chunk), os.SEEK_CUR)
                else:
                    file.write(chunk)
            file.truncate()
        plain.replace(partial)
    finally:
        plain.unlink(missing_ok=True)
