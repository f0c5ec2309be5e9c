"""The FAT volume that passes an answer file to the installer."""

from __future__ import annotations

import tempfile
from collections.abc import Mapping
from pathlib import Path

from agent.core.process import run

LABEL = "SLIPWAY"
SIZE_KIB = 2048


def create_fat_volume(image: Path, files: Mapping[str, str | bytes], label: str = LABEL) -> Path:
    """Create or replace a FAT image with these files in its root, and return its path.

    Args:
        files: The content of each file, by name. Text is written as UTF-8.
    """
    image.unlink(missing_ok=True)
    image.parent.mkdir(parents=True, exist_ok=True)
    run(["mkfs.vfat", "-n", label, "-C", image, str(SIZE_KIB)])
    with tempfile.TemporaryDirectory() as folder:
        for name, content in files.items():
            source = Path(folder, name)
            source.write_bytes(content.encode() if isinstance(content, str) else content)
            run(["mcopy", "-i", image, source, f"::{name}"])
    return image
