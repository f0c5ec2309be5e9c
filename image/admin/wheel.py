"""The workstation's Python package, for pip and pipx."""

from __future__ import annotations

import shutil
import tomllib
from pathlib import Path

from agent import __version__
from agent.core.process import run

# In the installed package, this file exists only as the top-level __init__.py.
LAUNCHER = "image/launcher.py"


def list_wheel_sources(top: Path) -> list[Path]:
    """Return the files and directories that pyproject.toml includes in the wheel."""
    settings = tomllib.loads((top / "pyproject.toml").read_text())
    names = settings["tool"]["hatch"]["build"]["targets"]["wheel"]["only-include"]
    return [top / name for name in names]


def wheel_path(folder: Path) -> Path:
    """Return the path of the wheel in the directory where it is built."""
    return folder / f"slipway-{__version__}-py3-none-any.whl"


def build_wheel(top: Path, folder: Path) -> None:
    """Build the wheel into `folder`. `top` is a checkout or the installed package."""
    copy = folder / "source"
    for path in list_wheel_sources(top):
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
