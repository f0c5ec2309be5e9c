"""Reads Proxmox VE's VMA archives in one pass.

An archive is a header and then extents, each of which lists up to 59 clusters of 64 KiB in any
order. A cluster's mask says which of its 4 KiB blocks follow; the others are zeros. There is no end
mark, so an archive is complete only if every cluster of every device has appeared exactly once.
Memory use is one extent, and one bit for each cluster.
"""

from __future__ import annotations

import hashlib
import mmap
import re
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from io import BufferedIOBase

from agent.importing.model import SourceError

MAGIC, EXTENT_MAGIC = b"VMA\0", b"VMAE"
BLOCK_BYTES, CLUSTER_BYTES = 4096, 65536
FULL_MASK = 0xFFFF
# Magic number, version, UUID, MD5, offset and size of the blobs, size of the header.
HEADER = struct.Struct(">4sI16s8x16sIII")
HEADER_MD5_OFFSET, FILE_NAMES_OFFSET, FILE_DATA_OFFSET, DEVICES_OFFSET = 32, 2044, 3068, 4096
FIXED_HEADER_BYTES = 12288
# The offset of the name, and the size.
DEVICE = struct.Struct(">I4xQ16x")
TABLE_ENTRIES = 256
# Magic number, number of blocks, UUID, MD5.
EXTENT = struct.Struct(">4s2xH16s16s")
EXTENT_MD5_OFFSET, EXTENT_BYTES, EXTENT_CLUSTERS = 24, 512, 59
# Mask, device, cluster number.
CLUSTER = struct.Struct(">HxBI")
# The saved memory of a suspended VM. It is a stream, whose size the header does not know.
MEMORY_DEVICE = "vmstate"
MAX_HEADER_BYTES = 32 << 20
MAX_TOTAL_BYTES = 256 << 40
ZERO_CLUSTER = bytes(CLUSTER_BYTES)


@dataclass(frozen=True)
class Device:
    """A disk in an archive."""

    name: str
    size_bytes: int

    @property
    def clusters(self) -> int:
        """The number of its clusters; the last one may be cut."""
        return -(-self.size_bytes // CLUSTER_BYTES)


class VmaReader:
    """An archive's `files` by name, its `devices` by ID, and its data. Raises SourceError."""

    def __init__(self, stream: BufferedIOBase) -> None:
        self._stream = stream
        header = self._read(FIXED_HEADER_BYTES)
        magic, version, self._uuid, md5, start, length, size = HEADER.unpack_from(header)
        if magic != MAGIC or version != 1:
            raise SourceError("the file is not a VMA archive of version 1")
        if not FIXED_HEADER_BYTES <= start <= start + length <= size <= MAX_HEADER_BYTES:
            raise _damaged("its header has invalid sizes")
        header += self._read(size - FIXED_HEADER_BYTES)
        if _compute_md5(header, HEADER_MD5_OFFSET) != md5:
            raise _damaged("its header has a wrong checksum")
        blobs = header[start : start + length]
        names = struct.unpack_from(f">{TABLE_ENTRIES}I", header, FILE_NAMES_OFFSET)
        contents = struct.unpack_from(f">{TABLE_ENTRIES}I", header, FILE_DATA_OFFSET)
        self.files = {
            _get_name(blobs, name): _get_blob(blobs, content)
            for name, content in zip(names, contents)
            if name
        }
        table = DEVICE.iter_unpack(header[DEVICES_OFFSET:FIXED_HEADER_BYTES])
        self.devices = {
            number: Device(_get_name(blobs, name), size)
            for number, (name, size) in enumerate(table)
            if number and name
        }
        if len({device.name for device in self.devices.values()}) != len(self.devices):
            raise _damaged("two devices have the same name")
        if sum(device.size_bytes for device in self.devices.values()) > MAX_TOTAL_BYTES:
            raise SourceError(f"the archive's disks have more than {MAX_TOTAL_BYTES >> 40} TiB")

    def read_data(self) -> Iterator[tuple[Device, int, memoryview]]:
        """Yield a device, an offset and data, which is valid until the next item.

        What is not yielded is zeros. The archive is verified only when the iterator has ended.
        """
        tally = _Tally(self.devices)
        buffer = memoryview(bytearray(EXTENT_CLUSTERS * CLUSTER_BYTES))
        while header := self._stream.read(EXTENT_BYTES):
            # Each run is a device, its first cluster, and its start and end in the buffer.
            runs: list[list[int]] = []
            end, following = 0, (0, 0)
            for mask, device, cluster in self._parse_extent(header):
                tally.count(device, cluster)
                if not mask:
                    continue
                self._read_cluster(mask, buffer[end : end + CLUSTER_BYTES])
                if (device, cluster) != following:
                    runs.append([device, cluster, end, end])
                end += CLUSTER_BYTES
                runs[-1][3], following = end, (device, cluster + 1)
            for device, cluster, start, end in runs:
                target, offset = self.devices[device], cluster * CLUSTER_BYTES
                if target.name != MEMORY_DEVICE:
                    yield target, offset, buffer[start:end][: target.size_bytes - offset]
        tally.require_complete()

    def _parse_extent(self, header: bytes) -> list[tuple[int, int, int]]:
        if len(header) < EXTENT_BYTES:
            raise _truncated()
        magic, blocks, uuid, md5 = EXTENT.unpack_from(header)
        if (magic, uuid, md5) != (
            EXTENT_MAGIC,
            self._uuid,
            _compute_md5(header, EXTENT_MD5_OFFSET),
        ):
            raise _damaged("an extent has a wrong checksum, or belongs to another archive")
        clusters = [entry for entry in CLUSTER.iter_unpack(header[EXTENT.size :]) if entry[1]]
        if sum(entry[0].bit_count() for entry in clusters) != blocks:
            raise _damaged("an extent has a wrong number of blocks")
        return clusters

    def _read_cluster(self, mask: int, cluster: memoryview) -> None:
        if mask != FULL_MASK:
            cluster[:] = ZERO_CLUSTER
        for start, end in _list_ranges(mask):
            if self._stream.readinto(cluster[start:end]) != end - start:
                raise _truncated()

    def _read(self, length: int) -> bytes:
        data = self._stream.read(length)
        if len(data) != length:
            raise _truncated()
        return data


class _Tally:
    """Records which clusters have appeared. The kernel allocates the bitmaps as they are used."""

    def __init__(self, devices: dict[int, Device]) -> None:
        self._devices = devices
        self._sizes = {key: x.clusters for key, x in devices.items() if x.name != MEMORY_DEVICE}
        self._seen = {key: mmap.mmap(-1, size // 8 + 1) for key, size in self._sizes.items()}
        self._missing = sum(self._sizes.values())

    def count(self, device: int, cluster: int) -> None:
        if cluster >= self._sizes.get(device, 0):
            if device in self._devices and device not in self._sizes:
                return
            raise _damaged("it has data outside its disks")
        seen, index, bit = self._seen[device], cluster >> 3, 1 << (cluster & 7)
        if seen[index] & bit:
            raise _damaged("it has a part of a disk twice")
        seen[index] |= bit
        self._missing -= 1

    def require_complete(self) -> None:
        if self._missing:
            total = sum(self._sizes.values())
            raise _truncated(f": it has only {total - self._missing} of {total} clusters")


@lru_cache(maxsize=1024)
def _list_ranges(mask: int) -> tuple[tuple[int, int], ...]:
    """Return the start and end of each run of blocks in a cluster."""
    runs = re.finditer("1+", f"{mask:016b}"[::-1])
    return tuple((run.start() * BLOCK_BYTES, run.end() * BLOCK_BYTES) for run in runs)


def _compute_md5(header: bytes, offset: int) -> bytes:
    blanked = header[:offset] + bytes(16) + header[offset + 16 :]
    return hashlib.md5(blanked, usedforsecurity=False).digest()


def _get_blob(blobs: bytes, offset: int) -> bytes:
    # Unlike all other numbers, the length is little-endian.
    end = offset + 2 + int.from_bytes(blobs[offset : offset + 2], "little")
    if not offset or end > len(blobs):
        raise _damaged("its header has an invalid offset")
    return blobs[offset + 2 : end]


def _get_name(blobs: bytes, offset: int) -> str:
    name = _get_blob(blobs, offset).removesuffix(b"\0")
    if not re.fullmatch(b"[ -~]{1,255}", name):
        raise _damaged("its header has an invalid name")
    return name.decode()


def _damaged(reason: str) -> SourceError:
    return SourceError(f"the archive is damaged: {reason}")


def _truncated(detail: str = "") -> SourceError:
    return SourceError(f"the archive is truncated{detail}", hint="copy or create the backup again")
