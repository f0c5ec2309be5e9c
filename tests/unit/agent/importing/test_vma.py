"""The VMA reader returns exactly the disks that were written, or rejects the archive."""

import io
import random
import tracemalloc

import pytest
from hypothesis import given, seed
from hypothesis import strategies as st

from agent.importing.model import SourceError
from agent.importing.vma import VmaReader
from tests.foreign_guests import (
    BLOCK,
    CLUSTER,
    list_clusters,
    make_vma,
    make_vma_extents,
    make_vma_header,
)


def read_devices(data):
    archive = VmaReader(io.BytesIO(data))
    disks = {device.name: bytearray(device.size_bytes) for device in archive.devices.values()}
    for device, offset, part in archive.read_data():
        assert offset + len(part) <= device.size_bytes
        disks[device.name][offset : offset + len(part)] = part
    return disks


def make_disk(chance, size):
    blocks = (chance.choice((bytes, chance.randbytes))(BLOCK) for _ in range(0, size, BLOCK))
    return b"".join(blocks)[:size]


def make_archive(sizes, clusters, per_extent=59):
    return make_vma_header({}, sizes) + b"".join(make_vma_extents(clusters, per_extent))


@seed(1)
@given(st.lists(st.integers(1, 6 * CLUSTER), max_size=4), st.integers(1, 59), st.integers(0, 999))
def test_any_order_of_clusters_gives_the_disks(sizes, per_extent, number):
    chance = random.Random(number)
    disks = {f"drive-scsi{index}": make_disk(chance, size) for index, size in enumerate(sizes)}
    clusters = list_clusters(disks)
    if number % 2:
        chance.shuffle(clusters)
    assert read_devices(make_archive(dict(zip(disks, sizes)), clusters, per_extent)) == disks


DISK = make_disk(random.Random(2), 3 * CLUSTER) + bytes(2 * CLUSTER)
CLUSTERS = list_clusters({"a": DISK})
HEADER = make_vma_header({"qemu-server.conf": b"cores: 1"}, {"a": len(DISK)})
EXTENTS = list(make_vma_extents(CLUSTERS, 1))
ARCHIVE = HEADER + b"".join(EXTENTS)


@seed(2)
@given(st.integers(0, len(ARCHIVE) - 1))
def test_archive_cut_anywhere_is_rejected(length):
    with pytest.raises(SourceError, match="truncated"):
        read_devices(ARCHIVE[:length])


@pytest.mark.parametrize("count", range(len(EXTENTS)))
def test_archive_cut_between_extents_is_rejected(count):
    with pytest.raises(SourceError, match=f"only {count} of 5 clusters"):
        read_devices(HEADER + b"".join(EXTENTS[:count]))


@seed(3)
@given(st.integers(0, len(HEADER) + 511), st.integers(0, 7))
def test_flipped_bit_in_a_header_is_noticed(offset, bit):
    damaged = bytearray(ARCHIVE)
    damaged[offset] ^= 1 << bit
    with pytest.raises(SourceError):
        read_devices(bytes(damaged))


@pytest.mark.parametrize(
    "extra, reason",
    [((1, 0, b""), "twice"), ((1, 5, b"x"), "outside"), ((2, 0, b"x"), "outside")],
)
def test_surplus_cluster_is_rejected(extra, reason):
    with pytest.raises(SourceError, match=reason):
        read_devices(make_archive({"a": len(DISK)}, [extra, *CLUSTERS]))


def test_saved_memory_is_skipped():
    archive = make_archive({"a": len(DISK), "vmstate": 0}, [(2, 7, b"memory"), *CLUSTERS])
    assert read_devices(archive) == {"a": DISK, "vmstate": b""}


def test_absurd_size_is_rejected_before_anything_is_allocated():
    with pytest.raises(SourceError, match="256 TiB"):
        VmaReader(io.BytesIO(make_vma_header({}, {"a": 1 << 63})))


def test_memory_does_not_grow_with_the_archive():
    peaks = []
    for size in (4 << 20, 32 << 20):
        stream = io.BytesIO(make_vma("", {"a": b"x" * size}))
        tracemalloc.start()
        assert sum(len(data) for _, _, data in VmaReader(stream).read_data()) == size
        peaks.append(tracemalloc.get_traced_memory()[1])
        tracemalloc.stop()
    assert peaks[1] < peaks[0] + CLUSTER < 5 << 20
