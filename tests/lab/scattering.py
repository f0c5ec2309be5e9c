"""A VM that writes consecutive numbers to sectors of their own; see writers.py.

The last number on a restored disk determines every other byte, and the VM's console tells between
which numbers a backup's instant lies.
"""

from __future__ import annotations

import os
import random
import re
from dataclasses import dataclass
from pathlib import Path

from agent.core.process import run
from tests.lab.writers import locate_number, make_disk

MIB, SECTOR = 1 << 20, 512
SIZE, GROWTH = 260 * MIB, 9 * MIB


@dataclass(frozen=True)
class Instant:
    """The numbers that the VM had written before and after a backup, and its disk's size."""

    first: int
    last: int
    size: int


def parse_numbers(console: str) -> list[int]:
    """Return the numbers that the VM has written."""
    return [int(each, 16) for each in re.findall(r"([0-9A-F]{4}) \n", console)]


def make_base(image: Path) -> Path:
    """Create the VM's qcow2 disk with data in every eighth segment, and return a raw copy."""
    raw, chance = make_disk(image.with_suffix(".base"), scatter=True), random.Random(1)
    with raw.open("r+b") as file:
        file.truncate(SIZE)
        for offset in range(4 * MIB, SIZE, 32 * MIB):
            os.pwrite(file.fileno(), chance.randbytes(MIB // 8), offset)
    run(["qemu-img", "convert", "-f", "raw", "-O", "qcow2", raw, image])
    return raw


def check_disk(image: Path, base: Path, instant: Instant) -> None:
    """Assert that a qcow2 image is exactly the VM's disk at some moment of the backup."""
    raw, expected = base.with_suffix(".restored"), base.with_suffix(".expected")
    run(["qemu-img", "convert", "-f", "qcow2", "-O", "raw", image, raw])
    run(["cp", "--sparse=always", base, expected])
    with raw.open("rb") as disk, expected.open("r+b") as model:
        last = int.from_bytes(os.pread(disk.fileno(), 2, SECTOR), "little")
        assert instant.first <= last <= instant.last
        model.truncate(instant.size)
        os.pwrite(model.fileno(), _format(last), SECTOR)
        # The instant may lie between the two writes of the next number.
        is_ahead = os.pread(disk.fileno(), SECTOR, locate_number(last + 1)) == _format(last + 1)
        for number in range(1, last + 1 + is_ahead):
            os.pwrite(model.fileno(), _format(number), locate_number(number))
    assert raw.stat().st_size == instant.size
    run(["qemu-img", "compare", "-f", "raw", "-F", "raw", raw, expected])


def _format(number: int) -> bytes:
    return number.to_bytes(SECTOR, "little")
