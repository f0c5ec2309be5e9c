"""The signed apt repository of releases. A release holds all node packages of one build.

REPOSITORY/releases.json lists the releases. Each has its own directory, which never changes:

NAME/pool/*.deb, NAME/dists/NAME/{InRelease,main/binary-amd64/Packages{,.xz}}

REPOSITORY/slipway.sources is a copy of the newest NAME/slipway.sources, for `slipway adopt`.
"""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Sequence
from datetime import UTC, datetime
from email.utils import format_datetime
from pathlib import Path
from typing import Any

from agent import __version__
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.core.template import render_tree
from agent.lifecycle.upgrade.releases import (
    DEBIAN_SUITE,
    INDEX,
    NODE,
    REPOSITORY,
    SOURCES,
    STACK_ROLES,
    ZFS,
)
from image.core.cache import hash_file, hash_inputs
from image.core.hard_links import link_or_copy
from image.core.site_keys import SiteKeys

RELEASE_METADATA_FILE = "release.json"
PACKAGES_INDEX = "main/binary-amd64/Packages"
BUILD_NUMBER_PATTERN = re.compile(
    rf"^Package: {NODE}\n(?:.+\n)*?Version: [\d.]+\+(\d+)$", re.MULTILINE
)


def derive_release_name(debs: Sequence[Path]) -> str:
    """Return the name of the release that consists of these packages, such as 0.5.0-3f9a1c04."""
    return f"{__version__}-{hash_inputs({deb.name: hash_file(deb) for deb in debs})[:8]}"


def build_release(
    name: str,
    debs: Sequence[Path],
    keys: SiteKeys,
    folder: Path,
    debian: str = "",
    epoch: int = 0,
    roles: Sequence[str] = (),
) -> None:
    """Create `folder`/repository with this one release in it.

    Args:
        debian: The Debian suite that the packages come from, such as trixie.
        epoch: The date of the release and its signature. The default is the newest file's.
        roles: The names of the stack's roles.
    """
    repository = folder / REPOSITORY
    release = repository / name
    for deb in debs:
        link_or_copy(deb, release / "pool" / deb.name)
    suite = release / "dists" / name
    index = suite / PACKAGES_INDEX
    index.parent.mkdir(parents=True)
    unused = (f"--option=APT::FTPArchive::{kind}=false" for kind in ("MD5", "SHA1", "SHA512"))
    listed = run(["apt-ftparchive", *unused, "packages", "pool"], cwd=release).stdout
    # apt-ftparchive lists the files in the order of the directory.
    index.write_text("".join(sorted(f"{x}\n\n" for x in listed.split("\n\n") if x)))
    # apt reads the plain index from local media, and the compressed one from web servers.
    run(["xz", "--keep", index])
    date = datetime.fromtimestamp(epoch or max(deb.stat().st_mtime for deb in debs), UTC)
    fields = {"Origin": "Slipway", "Suite": name, "Codename": name, "Components": "main"}
    fields |= {"Architectures": "amd64", "Date": format_datetime(date, usegmt=True)}
    fields |= {DEBIAN_SUITE: debian} if debian else {}
    fields |= {STACK_ROLES: json.dumps(roles)} if roles else {}
    lines = "".join(f"{key}: {value}\n" for key, value in fields.items())
    sums = run(["apt-ftparchive", "release", "."], cwd=suite).stdout.partition("\nSHA256:")[2]
    plain = folder / "Release"
    sha256_lines = "\n".join(sorted(sums.partition("\nSHA512:")[0].rstrip().split("\n")))
    plain.write_text(f"{lines}SHA256:{sha256_lines}\n")
    (suite / "InRelease").write_text(keys.sign(plain, epoch))
    plain.unlink()
    build = int(match[1]) if (match := BUILD_NUMBER_PATTERN.search(index.read_text())) else 0
    about = {"name": name, "version": __version__, "build": build, "date": date.isoformat()}
    about["zfs"] = any(deb.name.startswith(f"{ZFS}_") for deb in debs)
    (release / RELEASE_METADATA_FILE).write_text(json.dumps(about) + "\n")
    render_tree("repository", release, release=name, key=keys.packages.read_text())
    write_release_index(repository)


def write_release_index(repository: Path) -> None:
    """Write releases.json, which lists the repository's releases from oldest to newest."""
    releases = [
        json.loads(path.read_text()) for path in repository.glob(f"*/{RELEASE_METADATA_FILE}")
    ]
    releases.sort(key=_rank_release)
    write_atomically(
        repository / INDEX, json.dumps({"releases": releases}, indent=2) + "\n", mode=0o644
    )
    # A stored release may lack the file.
    if releases and (newest := repository / releases[-1]["name"] / SOURCES.name).exists():
        write_atomically(repository / SOURCES.name, newest.read_text(), mode=0o644)


def _rank_release(about: dict[str, Any]) -> tuple[object, ...]:
    """Order releases as apt orders their packages. One without a build number comes first.

    Of two releases with the same packages otherwise, the one with ZFS serves every node.
    """
    version = [int(number) for number in about["version"].split(".")]
    return version, about.get("build", 0), about.get("zfs", True), about["date"], about["name"]


def publish_release(made: Path, repository: Path) -> Path:
    """Add the output of `build_release` to the published repository, and return its directory.

    Raises:
        SlipwayError: A release with the same name but different packages is already published.
    """
    (release,) = (path.parent for path in (made / REPOSITORY).glob(f"*/{RELEASE_METADATA_FILE}"))
    target = repository / release.name
    if not target.exists():
        new = target.with_name(f"{target.name}.new")
        shutil.rmtree(new, ignore_errors=True)
        for path in release.rglob("*"):
            if path.is_file():
                link_or_copy(path, new / path.relative_to(release))
        new.rename(target)
    index = f"dists/{release.name}/{PACKAGES_INDEX}"
    if (target / index).read_bytes() != (release / index).read_bytes():
        raise SlipwayError(
            "a release of this name was published with other packages",
            where=str(target),
            hint="Move that directory away, then build again.",
        )
    write_release_index(repository)
    return target
