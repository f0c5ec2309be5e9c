"""Report what takes the space in an ISO image, and in its node image."""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.process import run
from installer.core.medium import NODE_IMAGE, PATHS_ON_MEDIUM

ROWS = 25
# A regular file in the long listings of xorriso and unsquashfs: its size, and its path.
ISO_LINE = re.compile(r"^-\S+ +\d+ +\d+ +\d+ +(\d+) .*? '/(.*)'$", re.MULTILINE)
SQUASHFS_LINE = re.compile(r"^-\S+ +\S+ +(\d+) \S+ \S+ squashfs-root(/.*)$", re.MULTILINE)
NO_PACKAGE = "(generated files)"


def measure_iso(iso: Path) -> Counter[str]:
    """Return the bytes of each image on the ISO, and of each other top-level directory."""
    sizes = Counter[str]()
    listing = run(["xorriso", "-indev", iso, "-find", "/", "-exec", "lsdl"]).stdout
    for size, path in ISO_LINE.findall(listing):
        top = path.partition("/")[0]
        sizes[path if top in ("live", "layers") else top] += int(size)
    return sizes


def measure_packages(image: Path) -> Counter[str]:
    """Return the unpacked bytes that each package has in a squashfs image."""
    with TemporaryDirectory() as folder:
        root, lists = Path(folder, "root"), "var/lib/dpkg/info/*.list"
        run(["unsquashfs", "-quiet", "-no-progress", "-dest", root, image, lists])
        owners = {
            path: file.stem.partition(":")[0]
            for file in root.glob(lists)
            for path in file.read_text(errors="replace").splitlines()
        }
    sizes = Counter[str]()
    for size, path in SQUASHFS_LINE.findall(run(["unsquashfs", "-lln", image]).stdout):
        sizes[owners.get(path, NO_PACKAGE)] += int(size)
    return sizes


def format_report(iso: Path, netboot: Path) -> str:
    """Return both tables. `netboot` is the same build's netboot tree, which has the node image."""
    packages = measure_packages(netboot / PATHS_ON_MEDIUM[NODE_IMAGE])
    return "\n\n".join(
        (
            _format_table(f"{iso.name}; the installation ISO omits repository", measure_iso(iso)),
            _format_table("The packages of a node, unpacked", packages),
        )
    )


def _format_table(title: str, sizes: Counter[str]) -> str:
    rows = [(name, size) for name, size in sizes.most_common(ROWS) if size >= 1e6]
    rows += [("(all others)", sizes.total() - sum(size for _, size in rows))]
    rows += [("total", sizes.total())]
    return "\n".join((f"{title}:", *(f"{size / 1e6:8.1f} MB  {name}" for name, size in rows)))
