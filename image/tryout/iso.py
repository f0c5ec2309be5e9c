"""Find the built ISO image, and extract files from it."""

from __future__ import annotations

from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import run
from image.serve.paths import OUT

KERNEL = "/live/vmlinuz"
INITRD = "/live/initrd.img"
NODE_IMAGE = "/live/10-node.squashfs"


def find_newest_iso(*, installation_only: bool = False, built: Path | None = None) -> Path:
    """Return the most recently built ISO image. Raises SlipwayError if there is none."""
    built = built or OUT
    pattern = "slipway-*-amd64-install.iso" if installation_only else "slipway-*-amd64.iso"
    images = sorted(built.glob(pattern), key=lambda path: path.stat().st_mtime)
    if not images:
        raise SlipwayError(
            "no ISO image was found", where=str(built), hint="Build one with: slipway build"
        )
    return images[-1]


def extract_file(image: Path, path: str, target: Path) -> Path:
    """Copy one file out of the ISO image, and return `target`."""
    target.parent.mkdir(parents=True, exist_ok=True)
    target.unlink(missing_ok=True)
    run(["xorriso", "-osirrox", "on", "-indev", image, "-extract_single", path, target])
    return target
