"""Copies of the ISO image that are damaged on purpose."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import run

BLOCK = 2048
# xorriso's report_lba: "File data lba:  extent , first block , blocks , bytes , 'path'".
EXTENT = re.compile(r"^File data lba:\s*\d+ ,\s*(\d+) ,\s*\d+ ,\s*(\d+) ,", re.MULTILINE)


def extent(image: Path, path: str) -> tuple[int, int]:
    """Where a file lies in the ISO: first byte and length in bytes."""
    found = run(["xorriso", "-indev", image, "-find", path, "-exec", "report_lba", "--"]).stdout
    extents = EXTENT.findall(found)
    if len(extents) != 1:
        raise SlipwayError(f"{path} is not one piece in the image", where=str(image), hint=found)
    block, length = extents[0]
    return int(block) * BLOCK, int(length)


def with_flipped_byte(image: Path, path: str, position: float, target: Path) -> Path:
    """Copy the ISO with one byte of a file inverted; position: 0 is its start, 1 its end."""
    start, length = extent(image, path)
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(image, target)
    with target.open("r+b") as file:
        file.seek(start + int(length * position))
        byte = file.read(1)
        file.seek(-1, 1)
        file.write(bytes([byte[0] ^ 0xFF]))
    return target
