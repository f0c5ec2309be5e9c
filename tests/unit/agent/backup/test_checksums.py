"""A checksum notices every change of a file, and does not depend on its holes."""

import os

import pytest

from agent.backup import checksums
from agent.backup.checksums import BLOCK_BYTES, DamagedBackupError


def write(path, data, offset):
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), data, offset)


@pytest.fixture
def disk(tmp_path):
    path = tmp_path / "vda.copy.data"
    path.touch()
    write(path, b"data", 2 * BLOCK_BYTES + 9000)
    os.truncate(path, 5 * BLOCK_BYTES + 512)
    checksums.write_checksums(tmp_path)
    return path


def test_a_copy_without_holes_has_the_same_checksum(disk):
    record = disk.with_name(checksums.CHECKSUM_FILE)
    before = record.read_text()
    disk.write_bytes(disk.read_bytes())
    checksums.write_checksums(disk.parent)
    assert record.read_text() == before


DAMAGES = {
    "changed data": lambda path: write(path, b"D", 2 * BLOCK_BYTES + 9000),
    "data in a hole": lambda path: write(path, b"x", 5 * BLOCK_BYTES + 511),
    "a shorter hole": lambda path: os.truncate(path, 4 * BLOCK_BYTES),
    "a missing file": lambda path: path.unlink(),
    "truncated checksums": lambda path: os.truncate(path.with_name(checksums.CHECKSUM_FILE), 9),
}


@pytest.mark.parametrize("damage", DAMAGES)
def test_damage_is_found(disk, damage):
    checksums.verify_checksums(disk.parent)
    DAMAGES[damage](disk)
    with pytest.raises(DamagedBackupError):
        checksums.verify_checksums(disk.parent)
