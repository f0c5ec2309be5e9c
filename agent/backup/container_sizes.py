"""Chooses the sizes of a restored container's disks.

Its files may need more space than the disk had: an archive expands data that was compressed, or
shared between files.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path

from agent.backup.containers import find_archive
from agent.core.errors import CommandFailed
from agent.core.process import PIPE_BYTES, stream_output
from agent.core.progress import Meter, metering, warn
from agent.guest_model.lxc.model import ROOT_PATH, ContainerDisk, ContainerMetadata

# The messages of btrfs, ext4 and ZFS for files that exceed a disk.
DISK_IS_FULL = re.compile("Disk quota exceeded|No space left on device|less than current used")
MIB = 1 << 20
# An enlarged disk has this much more than its files, for its journal and for new data.
EXTRA_SHARE, EXTRA_BYTES = 0.25, 64 * MIB
# A small file takes a whole block of 4 KiB on a disk, and about half of that in an archive.
SMALL_FILES_FACTOR = 2


def is_disk_full(error: CommandFailed) -> bool:
    """Return whether a restore has failed because a disk was too small for its files."""
    return bool(DISK_IS_FULL.search(error.output))


def choose_sizes(
    record: ContainerMetadata, folder: Path, root_bytes: int | None, *, has_failed: bool
) -> ContainerMetadata:
    """Enlarge the disks that are too small for their archives in `folder`, with a warning.

    Args:
        root_bytes: The size that the user has chosen for the root disk.
        has_failed: A disk has been too small. The archives are then read to learn their length.
    """
    measure = _measure_generously if has_failed else _get_file_size

    def resize(disk: ContainerDisk) -> ContainerDisk:
        is_chosen = root_bytes and disk.path == ROOT_PATH
        size = root_bytes if is_chosen else _choose_size(disk, find_archive(folder, disk), measure)
        return disk.model_copy(update={"size_bytes": size})

    return record.with_disks([resize(each) for each in record.disks])


def _choose_size(disk: ContainerDisk, archive: Path, measure: Callable[[Path], int]) -> int:
    needed = measure(archive)
    if needed <= disk.size_bytes:
        return disk.size_bytes
    size = int(needed * (1 + EXTRA_SHARE) + EXTRA_BYTES) // MIB * MIB
    warn(
        f"the disk {disk} gets {size // MIB} MiB instead of {disk.size_bytes // MIB} MiB, because "
        "its files need more space than they did"
    )
    return size


def _get_file_size(archive: Path) -> int:
    return archive.stat().st_size if archive.exists() else 0


def _measure_generously(archive: Path) -> int:
    if archive.suffix == ".tar":
        return _get_file_size(archive) * SMALL_FILES_FACTOR
    length = 0
    with (
        archive.open("rb") as file,
        stream_output(["zstd", "--decompress", "--stdout"], file) as stream,
        metering(Meter(f"measuring {archive.name}", lambda: (length, 0))),
    ):
        while data := stream.read(PIPE_BYTES):
            length += len(data)
    return length * SMALL_FILES_FACTOR
