"""The checksums of a backup in a directory. A backup without them can still be restored.

A checksum is the SHA-256 of a file's size and of each block that is not all zeros, with its offset.
The holes of a thin disk therefore cost no time, and a copy that fills them has the same checksum.
"""

from __future__ import annotations

import errno
import hashlib
import json
import math
import os
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path

from agent.backup import files
from agent.backup.labels import LABEL_FILE
from agent.backup.plan import insert_before_flush
from agent.core import schema_version
from agent.core.command_plan import Command, plan_described_call
from agent.core.errors import SlipwayError
from agent.core.progress import Meter, metering
from agent.storage.volumes.meters import count_data_bytes

CHECKSUM_FILE = "checksums.json"
BLOCK_BYTES = 1 << 20
ZEROS = bytes(BLOCK_BYTES)


class DamagedBackupError(SlipwayError):
    """A file of a backup is not what was written."""

    def __init__(self, reason: str, path: Path) -> None:
        hint = "Select another backup with --time; see: slipway backup list"
        super().__init__(f"the backup is damaged: {reason}", where=str(path), hint=hint)


def with_checksums(commands: Sequence[Command]) -> tuple[Command, ...]:
    """Add the checksums to the plan of a backup."""

    def plan_write(path: Path) -> Command:
        return plan_described_call(partial(write_checksums, path.parent), f"write {path}")

    return insert_before_flush(commands, CHECKSUM_FILE, plan_write)


def write_checksums(folder: Path) -> None:
    """Record the checksum of each file. The label is not needed for a restore. Raises OSError."""
    skipped = (LABEL_FILE, CHECKSUM_FILE)
    paths = (x for x in sorted(folder.glob("*")) if x.is_file() and x.name not in skipped)
    if found := {path.name: _hash_file(path) for path in paths}:
        record = {schema_version.KEY: schema_version.VERSION, "files": found}
        (folder / CHECKSUM_FILE).write_text(f"{json.dumps(record, indent=2)}\n")


def verify_checksums(folder: Path, max_bytes: float = math.inf) -> None:
    """Raise DamagedBackupError if a file has changed. Call `files.check_regular_files` first.

    Files larger than `max_bytes` are not read.
    """
    for name, expected in _read_checksums(folder / CHECKSUM_FILE).items():
        if "/" in name or not (folder / name).is_file():
            raise DamagedBackupError(f"the file {name!r} is missing", folder)
        if (folder / name).stat().st_size <= max_bytes and _hash_file(folder / name) != expected:
            raise DamagedBackupError("the file does not match its checksum", folder / name)


def _read_checksums(path: Path) -> dict[str, object]:
    if not path.exists():
        return {}
    try:
        record = schema_version.strip_schema_version(json.loads(files.read_text(path)), path)
        return dict(record["files"].items())
    except (ValueError, KeyError, AttributeError, RecursionError):
        raise DamagedBackupError("its checksums cannot be read", path) from None


def _hash_file(path: Path) -> str:
    found, done = path.stat(), 0
    digest, total = hashlib.sha256(found.st_size.to_bytes(8)), count_data_bytes(found)
    with metering(Meter(f"computing the checksum of {path.name}", lambda: (done, total))):
        for offset, block in _read_blocks(path):
            done = min(done + len(block), total)
            if not ZEROS.startswith(block):
                digest.update(offset.to_bytes(8))
                digest.update(block)
    return digest.hexdigest()


def _read_blocks(path: Path) -> Iterator[tuple[int, bytes]]:
    """Yield the offset and the data of each block that is not within a hole."""
    with path.open("rb") as file:
        offset = 0
        while True:
            try:
                offset = file.seek(offset, os.SEEK_DATA) // BLOCK_BYTES * BLOCK_BYTES
            except OSError as error:
                if error.errno == errno.ENXIO:
                    return
                raise
            file.seek(offset)
            yield offset, file.read(BLOCK_BYTES)
            offset += BLOCK_BYTES
