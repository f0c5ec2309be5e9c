"""Reads and writes disks through QEMU's NBD server, which knows every format and storage."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from agent.core.errors import SlipwayError
from agent.storage.volumes.image_location import Image

ALLOCATION = "base:allocation"
# The flags of an extent: in ALLOCATION, it reads as zeros; in a bitmap, it was written to.
ZERO_FLAG, DIRTY_FLAG = 2, 1
MAX_QUERY_BYTES = 1 << 30


class Export:
    """An open disk. Its methods raise SlipwayError."""

    def __init__(self, connection: Any, subject: str) -> None:
        self._connection, self._subject = connection, subject
        self.size: int = connection.get_size()

    def read(self, offset: int, length: int) -> bytearray:
        """Return exactly these bytes."""
        with _reporting(self._subject):
            data: bytearray = self._connection.pread(length, offset)
        return data

    def write(self, data: memoryview, offset: int) -> None:
        """Write these bytes."""
        with _reporting(self._subject):
            self._connection.pwrite(data, offset)

    def list_data(self, start: int, end: int) -> Iterator[tuple[int, int]]:
        """Yield the start and end of each extent in a range that is not known to be zeros."""
        return self._list_extents(start, min(end, self.size), lambda flags: not flags & ZERO_FLAG)

    def list_dirty(self) -> Iterator[tuple[int, int]]:
        """Yield the start and end of each extent that the export's bitmap marks."""
        return self._list_extents(0, self.size, lambda flags: bool(flags & DIRTY_FLAG))

    def _list_extents(
        self, start: int, end: int, is_wanted: Callable[[int], bool]
    ) -> Iterator[tuple[int, int]]:
        reply: list[int] = []
        while start < end:
            reply.clear()
            with _reporting(self._subject):
                length = min(end - start, MAX_QUERY_BYTES)
                self._connection.block_status(length, start, lambda *x: reply.extend(x[2]))
            if not any(reply[::2]):
                raise SlipwayError(f"{self._subject}: QEMU has reported no extents")
            for length, flags in zip(reply[::2], reply[1::2], strict=True):
                if start < end and is_wanted(flags):
                    yield start, min(start + length, end)
                start += length


@contextmanager
def connect_to_export(socket: Path, name: str, bitmap: str = "") -> Iterator[Export]:
    """Open an export of a running QEMU for reading, or for `list_dirty` if a bitmap is named."""
    subject = f"the disk {name} cannot be read"
    with _connecting(
        subject, f"qemu:dirty-bitmap:{bitmap}" if bitmap else ALLOCATION
    ) as connection:
        connection.set_export_name(name)
        connection.connect_unix(str(socket))
        yield Export(connection, subject)


@contextmanager
def open_image(image: Image, *, writable: bool = False) -> Iterator[Export]:
    """Open an image through a private qemu-nbd. A reader takes no lock; a writer flushes."""
    subject = "a new volume cannot be written" if writable else "a disk cannot be read"
    options = [*([f"--format={image.format}"] if image.format else []), image.location]
    if not writable and image.location.startswith("/"):
        shared = {"driver": image.format, "force-share": True, "file": {"filename": image.location}}
        options[-1] = f"json:{json.dumps(shared)}"
    with _connecting(subject, ALLOCATION) as connection:
        mode = () if writable else ("--read-only",)
        connection.connect_systemd_socket_activation(["qemu-nbd", *mode, *image.options, *options])
        yield Export(connection, subject)
        if writable:
            connection.flush()


@contextmanager
def _connecting(subject: str, context: str) -> Iterator[Any]:
    import nbd

    connection = nbd.NBD()
    try:
        with _reporting(subject):
            # QEMU itself aligns a disk's last, short request.
            connection.set_strict_mode(connection.get_strict_mode() & ~nbd.STRICT_ALIGN)
            connection.add_meta_context(context)
            yield connection
        with suppress(nbd.Error):
            connection.shutdown()
    finally:
        # This waits until a private qemu-nbd has exited.
        connection.close()


@contextmanager
def _reporting(subject: str) -> Iterator[None]:
    import nbd

    try:
        yield
    except nbd.Error as error:
        raise SlipwayError(f"{subject}: {error.string}") from None
