"""Publish large files as hard links, so that they take no extra space."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from agent.core.process import run


def link_or_copy(source: Path, target: Path) -> None:
    """Hard-link a file, or copy it if the target is on another file system."""
    target.parent.mkdir(parents=True, exist_ok=True)
    try:
        os.link(source.resolve(), target)
    except OSError:
        run(["cp", "--dereference", "--reflink=auto", source, target])


def link_tree(source: Path, target: Path) -> None:
    """Replace the directory `target` with hard links to all files in `source`."""
    shutil.rmtree(target, ignore_errors=True)
    for path in source.rglob("*"):
        if path.is_file():
            link_or_copy(path, target / path.relative_to(source))
