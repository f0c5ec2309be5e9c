"""A release: all packages of a node, as one build has them, in a repository that the site signs.

REPOSITORY/releases.json lists them; each has a folder of its own, which never changes:

NAME/pool/*.deb, NAME/dists/NAME/{InRelease,main/binary-amd64/Packages{,.xz}}
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Sequence
from datetime import UTC, datetime
from email.utils import format_datetime
from pathlib import Path

from agent import __version__
from agent.core.command import run
from agent.core.files import write_atomically
from agent.upgrade.releases import INDEX, REPOSITORY
from image.netboot import link_or_copy
from image.site_keys import SiteKeys

ABOUT = "release.json"


def make_release(name: str, debs: Sequence[Path], keys: SiteKeys, folder: Path) -> None:
    """Make folder/repository, with the release of this name alone."""
    repository = folder / REPOSITORY
    release = repository / name
    for deb in debs:
        link_or_copy(deb, release / "pool" / deb.name)
    suite = release / "dists" / name
    index = suite / "main/binary-amd64/Packages"
    index.parent.mkdir(parents=True)
    index.write_text(run(["apt-ftparchive", "packages", "pool"], cwd=release).stdout)
    # apt takes the first from media, and the second from web servers.
    run(["xz", "--keep", index])
    # Of the newest package: the same packages make the same release, whenever it is built.
    date = datetime.fromtimestamp(max(deb.stat().st_mtime for deb in debs), UTC)
    told = {"Origin": "Slipway", "Suite": name, "Codename": name, "Components": "main"}
    told |= {"Architectures": "amd64", "Date": format_datetime(date, usegmt=True)}
    lines = "".join(f"{key}: {value}\n" for key, value in told.items())
    sums = run(["apt-ftparchive", "release", "."], cwd=suite).stdout.partition("\nSHA256:")[2]
    plain = folder / "Release"
    plain.write_text(f"{lines}SHA256:{sums.partition('\nSHA512:')[0].rstrip()}\n")
    (suite / "InRelease").write_text(keys.sign(plain))
    plain.unlink()
    about = {"name": name, "version": __version__, "date": date.isoformat()}
    (release / ABOUT).write_text(json.dumps(about) + "\n")
    write_index(repository)


def write_index(repository: Path) -> None:
    """List the releases that there are, the oldest first."""
    found = [json.loads(path.read_text()) for path in repository.glob(f"*/{ABOUT}")]
    found.sort(key=lambda about: (about["date"], about["name"]))
    write_atomically(repository / INDEX, json.dumps({"releases": found}, indent=2) + "\n")


def publish_release(made: Path, repository: Path) -> None:
    """Put a release beside those that were published before. made: what `make_release` filled."""
    (release,) = (path.parent for path in (made / REPOSITORY).glob(f"*/{ABOUT}"))
    target = repository / release.name
    if not target.exists():
        new = target.with_name(f"{target.name}.new")
        shutil.rmtree(new, ignore_errors=True)
        for path in release.rglob("*"):
            if path.is_file():
                link_or_copy(path, new / path.relative_to(release))
        new.rename(target)
    write_index(repository)
