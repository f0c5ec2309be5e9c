"""Images of raw disks that version 0.1.0 had virtnbdbackup compress, piece by piece."""

from __future__ import annotations

import hashlib
import os
import re
import shutil
from pathlib import Path

import lz4.frame
import pytest

from agent.backup import lz4_disks, plan
from agent.backup.restore import executor as restoring
from agent.backup.restore import vms as restored_vms
from agent.core.process import run
from agent.node.hypervisor import Pool
from agent.storage.volumes.query import NodeStorages
from tests.places import DATA
from tests.unit.agent.backup.restores import restore_folder

KIB, MIB = 1 << 10, 1 << 20


def image(path: Path, size: int, data: dict[int, bytes]) -> None:
    """As virtnbdbackup writes it. data: the disk's, by their places."""
    with path.open("wb") as made:
        made.truncate(size)
        for place, content in data.items():
            made.seek(place)
            options = {"content_checksum": True, "block_checksum": True, "compression_level": 2}
            made.write(lz4.frame.compress(content, **options))


def digest(content: bytes | bytearray) -> str:
    return hashlib.sha256(content).hexdigest()


@pytest.mark.parametrize(
    "data",
    [
        {0: b"text\n" * 100 * KIB, 3 * MIB: b"more"},
        # Longer than its data, but nothing follows at once.
        {64 * KIB: os.urandom(MIB), 2 * MIB: os.urandom(512)},
        {3 * MIB: os.urandom(MIB)},
    ],
)
def test_the_disk_comes_out_whole(data: dict[int, bytes], tmp_path: Path) -> None:
    packed, disk = tmp_path / "packed", tmp_path / "disk"
    image(packed, 4 * MIB, data)
    assert lz4_disks.is_compressed(packed) and lz4_disks.count_lost_bytes(packed) == 0
    unpacked = lz4_disks.plan_decompress(packed, disk)
    run(unpacked.argv, env=unpacked.env)
    expected = bytearray(4 * MIB)
    for place, known in data.items():
        expected[place : place + len(known)] = known
    assert digest(disk.read_bytes()) == digest(expected)


@pytest.mark.parametrize("end", [64 * KIB, 512])
def test_what_another_piece_was_written_over_is_told(end: int, tmp_path: Path) -> None:
    """end: the size of the last block, which may be lost with a part of the one before it."""
    packed, disk = tmp_path / "packed", tmp_path / "disk"
    first, then = os.urandom(MIB * 16 + end), b"then" * KIB
    image(packed, 17 * MIB, {0: first, len(first): then})
    missing = lz4_disks.count_lost_bytes(packed)
    assert 0 < missing < 4 * KIB
    unpacked = lz4_disks.plan_decompress(packed, disk)
    run(unpacked.argv, env=unpacked.env)
    kept = first[:-missing] + bytes(missing) + then
    assert digest(disk.read_bytes()) == digest(kept + bytes(17 * MIB - len(kept)))


def test_a_disk_is_no_such_image(tmp_path: Path) -> None:
    disk = tmp_path / "disk"
    for content in (b"", bytes(MIB), bytes(KIB) + b"data", b"\x04\x22\x4d\x18 of somebody else"):
        disk.write_bytes(content)
        assert not lz4_disks.is_compressed(disk)


@pytest.mark.parametrize("cut", [1, 4, 5, 4 + 100, 4 + 64 * KIB, 4 + 64 * KIB + 3, 8 + 64 * KIB])
def test_a_block_that_is_cut_gives_what_is_left_of_it(cut: int, tmp_path: Path) -> None:
    """cut: how much of the second block is there, of its length, its data and their checksum."""
    packed, disk, data = tmp_path / "packed", tmp_path / "disk", os.urandom(128 * KIB)
    image(packed, 0, {0: data})
    os.truncate(packed, lz4_disks.HEADER_BYTES + (4 + 64 * KIB + 4) + cut)
    kept = 64 * KIB + min(max(cut - 4, 0), 64 * KIB)
    assert lz4_disks.count_lost_bytes(packed) == len(data) - kept
    lz4_disks._write(packed, disk)
    assert digest(disk.read_bytes().rstrip(b"\0")) == digest(data[:kept].rstrip(b"\0"))


@pytest.mark.parametrize("second", [64 * KIB, 512 * KIB])
def test_who_restores_is_told_what_is_not_in_the_backup(
    second: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """second: where the second piece begins, at the end of the first or far behind it."""
    shutil.copytree(DATA / "released/0.1.0/node1/srv/backups/vm", tmp_path / "vm")
    (backup,) = tmp_path.glob("vm/old/*")
    raw = plan.get_virtnbdbackup_file_path(backup, "vdb")
    image(raw, MIB, {0: os.urandom(64 * KIB), second: b"then"})
    monkeypatch.setattr(restoring.local_daemons, "is_cluster_configured", lambda: False)
    pools = {x: Pool(x, "dir", True, str(tmp_path), 0, 0) for x in ("local", "tank")}
    monkeypatch.setattr(restored_vms, "read_storages", lambda: NodeStorages(pools, {}))
    print(
        *restore_folder("old", tmp_path, None, "old", "tank", dry_run=True).commands,
        sep="\n",
    )
    said = capsys.readouterr()
    assert f"-m {lz4_disks.__name__} {raw} " in said.out
    assert re.search(rf"qemu-img create .*old-vdb.* {MIB}$", said.out, re.MULTILINE)
    warning = f"{lz4_disks.count_lost_bytes(raw)} bytes of vdb are not in this backup"
    assert said.err.startswith(f"warning: {warning}") if second == 64 * KIB else not said.err


def test_a_compressed_block_that_ends_with_the_image_is_whole(tmp_path: Path) -> None:
    packed = tmp_path / "packed"
    image(packed, 0, {0: b"text" * KIB})
    os.truncate(packed, packed.stat().st_size - lz4_disks.TRAILER_BYTES)
    assert lz4_disks.count_lost_bytes(packed) == 0
