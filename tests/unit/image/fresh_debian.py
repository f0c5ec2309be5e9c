"""A fresh Debian with one user, who can install what she likes: a tree, entered by chroot."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from agent.core.process import Argument, ProcessResult, run
from image.core.cache import BuildStep, StepCache, hash_file
from image.core.chroot import (
    make_mmdebstrap_command,
    mount_overlay,
    mount_system_filesystems,
    run_in_chroot,
)

CACHE = Path(os.environ["SLIPWAY_CACHE"])
# What build.sh's own tree is.
SUITE = "trixie"
# The first are on every Debian; the others are what docs/install.md asks for.
PACKAGES = (
    *("apt", "base-files", "base-passwd", "bash", "coreutils", "dash", "libc-bin", "tzdata"),
    *("util-linux", "nginx-light", "pipx", "xorriso"),
)
# How the network is reached from here.
SETTINGS = ("hosts", "pip.conf", "resolv.conf", "ssl/certs/ca-certificates.crt")
USER = 1000
HOME = Path("home/anna")


@dataclass(frozen=True)
class Computer:
    """root: its tree; changed: all that differs from a fresh one; folder: the user's, which is
    empty, and has the same path here and there.
    """

    root: Path
    changed: Path
    folder: Path

    def command(self, *words: Argument, user: int = USER) -> list[Argument]:
        """What runs a command there, in the folder."""
        enter = ["chroot", f"--userspec={user}:{user}", self.root, "env", "-i", "-C", self.folder]
        places = f"PATH=/{HOME}/.local/bin:/usr/sbin:/usr/bin"
        return [*enter, f"HOME=/{HOME}", places, "LANG=C.UTF-8", *words]

    def run(self, *words: Argument, check: bool = True) -> ProcessResult:
        """Run a command of the user."""
        return run(self.command(*words), check=check)

    def files(self) -> set[Path]:
        """What was written, but for the folder, and what pip and pipx keep for themselves."""
        found = {path.relative_to(self.changed) for path in self.changed.rglob("*")}
        own = {path for path in found if {"pip", "pipx"} & {*path.parts}}
        folders = {path for path in found if (self.changed / path).is_dir()}
        return found - {path for path in own | folders if "slipway" not in str(path)}


@contextmanager
def fresh_debian(suite: str, packages: tuple[str, ...], scratch: Path) -> Iterator[Computer]:
    """A computer for a while. packages: more of them; scratch: an empty folder."""
    folder = scratch / "anna"
    folder.mkdir()
    with ExitStack() as stack:
        root, changed = stack.enter_context(
            mount_overlay([_tree(suite, (*PACKAGES, *packages))], scratch)
        )
        stack.enter_context(mount_system_filesystems(root))
        for name in SETTINGS:
            if Path("/etc", name).exists():
                (root / "etc" / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(Path("/etc", name), root / "etc" / name)
        (root / HOME).mkdir(parents=True)
        place = root / folder.relative_to("/")
        place.mkdir(parents=True)
        run(["mount", "--bind", folder, place])
        stack.callback(run, ["umount", place])
        for own in (root / HOME, folder):
            os.chown(own, USER, USER)
        yield Computer(root, changed, folder)


def _tree(suite: str, packages: tuple[str, ...]) -> Path:
    """A tree of the build's cache."""
    sources = (CACHE / "apt/sources.list").read_text().replace(SUITE, suite)

    def make(folder: Path, _: object) -> None:
        shutil.copy(CACHE / "apt/apt.conf", folder)
        (folder / "sources.list").write_text(sources)
        root = folder / "root"
        # Unpacked and not configured, which takes half as long: but for what follows.
        run(make_mmdebstrap_command(suite, folder, root, packages, ["--variant=extract"]))
        for name in ("passwd", "group"):
            shutil.copy(root / f"usr/share/base-passwd/{name}.master", root / "etc" / name)
        libraries = (f"/{path.relative_to(root)}" for path in root.glob("usr/lib/python3*"))
        run_in_chroot(root, ["python3", "-m", "compileall", "-q", *libraries])

    inputs = {"packages": " ".join(packages), "sources": sources}
    step = BuildStep(f"fresh-{suite}", {**inputs, "code": hash_file(Path(__file__))}, make)
    cache = StepCache(CACHE / "steps")
    return (cache.find(step) or cache.make(step, print)) / "root"
