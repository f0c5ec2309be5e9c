"""The Python package of an administrator's computer, for pip and pipx."""

from __future__ import annotations

import shutil
import tomllib
from pathlib import Path

from agent import __version__
from agent.core.command import run

# What is the installed package's __init__.py, and there alone.
LAUNCHER = "image/launcher.py"


def sources(top: Path) -> list[Path]:
    """What is in it, as pyproject.toml says."""
    settings = tomllib.loads((top / "pyproject.toml").read_text())
    names = settings["tool"]["hatch"]["build"]["targets"]["wheel"]["only-include"]
    return [top / name for name in names]


def wheel_file(folder: Path) -> Path:
    """The package's path in the folder that it was made in."""
    return folder / f"slipway-{__version__}-py3-none-any.whl"


def make_wheel(top: Path, folder: Path) -> None:
    """Write the package into a folder. top: a checkout, or this package where it is installed."""
    copy = folder / "source"
    for path in sources(top):
        target = copy / path.relative_to(top)
        target.parent.mkdir(parents=True, exist_ok=True)
        if path.is_dir():
            shutil.copytree(path, target, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy(path, target)
    if not (copy / LAUNCHER).exists():
        shutil.copy(top / "__init__.py", copy / LAUNCHER)
    run(["hatchling", "build", "--target", "wheel", "--directory", folder], cwd=copy)
    shutil.rmtree(copy)
