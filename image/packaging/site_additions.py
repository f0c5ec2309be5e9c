"""What a site's stack adds to a node's packages: its own files and Debian packages."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import run

# These are symbolic links into /usr on a node, or are no place for a package's files.
FORBIDDEN_DIRS = ("DEBIAN", "bin", "dev", "lib", "lib64", "proc", "run", "sbin", "sys", "tmp")


def check_site_additions(files: Path | None, debs: Sequence[Path]) -> None:
    """Raise SlipwayError for the mistakes that can be found before anything is built."""
    for name in _list_files(files) if files else ():
        if name.parts[0] in FORBIDDEN_DIRS:
            raise SlipwayError(
                f"a stack cannot have files in /{name.parts[0]}",
                where=f"{files}/{name}",
                hint="Programs and units belong below /usr, and their configuration below /etc.",
            )
    for deb in debs:
        shown = run(["dpkg-deb", "--show", "--showformat=${Architecture}", deb], check=False)
        if shown.stdout not in ("all", "amd64"):
            raise SlipwayError(
                "the file is no Debian package for amd64",
                where=str(deb),
                hint=f"See: dpkg-deb --info {deb}",
            )


def _list_files(files: Path) -> list[Path]:
    found = (x for x in files.rglob("*") if x.is_symlink() or not x.is_dir())
    return sorted(x.relative_to(files) for x in found)


def copy_site_files(files: Path, tree: Path, debian: Path | None) -> None:
    """Copy a stack's files into a package's tree. Only their executable bits are kept.

    Args:
        debian: The base tree. None of its packages may own one of the files.

    Raises:
        SlipwayError: A file belongs to Slipway or to one of Debian's packages.
    """
    owners = dict(_list_owned_paths(debian)) if debian else {}
    for name in _list_files(files):
        source, target = files / name, tree / name
        if owner := "slipway" if os.path.lexists(target) else owners.get(f"/{name}"):
            raise SlipwayError(
                f"/{name} belongs to the package {owner}",
                where=str(source),
                hint="Put your settings into a file of their own, such as one in a .d directory.",
            )
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source, target, follow_symlinks=False)
        if not source.is_symlink():
            target.chmod(0o755 if source.stat().st_mode & 0o100 else 0o644)


def _list_owned_paths(debian: Path) -> Iterator[tuple[str, str]]:
    for listing in (debian / "var/lib/dpkg/info").glob("*.list"):
        lines = listing.read_text(errors="replace").splitlines()
        yield from ((line, listing.stem.partition(":")[0]) for line in lines)


def copy_site_debs(debs: Sequence[Path], folder: Path) -> list[str]:
    """Copy a stack's packages into `folder`, and return a dependency on each of them.

    Raises CommandFailed if a file is no Debian package.
    """
    dependencies = []
    for deb in debs:
        fields = "--showformat=${Package} ${Version} ${Architecture}"
        name, version, architecture = run(["dpkg-deb", "--show", fields, deb]).stdout.split()
        # Archives leave the epoch out of a file's name.
        shutil.copy2(deb, folder / f"{name}_{version.rpartition(':')[2]}_{architecture}.deb")
        dependencies.append(f"{name} (>= {version})")
    return dependencies
