"""Releases: packages of a node that belong together, in a repository that its site has signed.

They come from a web server, or from a medium that one member has and shares with the others.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import requests
from pydantic import TypeAdapter, ValidationError

from agent.core import ports
from agent.core.command import run
from agent.core.errors import CommandFailed, SlipwayError
from agent.core.files import write_atomically
from agent.core.model import Tolerant
from agent.core.template import render

INDEX, REPOSITORY = "releases.json", "repository"
SITE_KEY = Path("/usr/share/keyrings/slipway-site.asc")
SOURCES = Path("/etc/apt/sources.list.d/slipway.sources")
# Below what each member offers the others, see agent.guests.templates.members.
SHARED = Path("/var/lib/slipway/templates/.releases")
TIMEOUT = 30.0
# What an upgrade brings: all that a node has, and on nodes with ZFS its modules.
NODE, ZFS = "slipway-node", "slipway-zfs"
APT = (
    "apt-get",
    f"--option=Dir::Etc::SourceList={SOURCES}",
    "--option=Dir::Etc::SourceParts=-",
    "--option=APT::Get::List-Cleanup=0",
    "--option=Acquire::Retries=3",
    # For the security updates of the night.
    "--option=DPkg::Lock::Timeout=900",
)
# The cluster's packages are held until the node is empty.
AHEAD = ("--yes", "--ignore-hold", "--allow-change-held-packages", "dist-upgrade")
ADDRESS = re.compile(r"^URIs: (\S+)$", re.MULTILINE)
REMOVED = re.compile(r"^Remv (\S+)", re.MULTILINE)
# What apt says of a release's date, and sqv of its signature's.
FUTURE = re.compile("is not valid yet|Not live until")
# A release replaces the compiler and what it needs by finished modules.
REPLACED = re.compile(r"(zfs-dkms|dkms|linux-headers-\S+|linux-kbuild-\S+)$")


class Release(Tolerant):
    """name: such as 0.2.0-3f9a1c; version: of Slipway; date: of its newest package, ISO 8601."""

    name: str
    version: str
    date: str


_RELEASES = TypeAdapter(dict[str, tuple[Release, ...]])


def listed(repository: str) -> tuple[Release, ...]:
    """The releases of a web server, the oldest first. Raises SlipwayError."""
    address = f"{repository.rstrip('/')}/{INDEX}"
    try:
        answer = requests.get(address, timeout=TIMEOUT)
        answer.raise_for_status()
        return _parse(answer.content)
    except (requests.RequestException, ValidationError) as error:
        raise SlipwayError(
            f"there are no releases: {error}",
            where=address,
            hint="--from names what ./build.sh leaves as out/repository, on a web server",
        ) from None


def last_repository() -> str:
    """Where the last release came from. Raises SlipwayError when there was none."""
    found = ADDRESS.search(SOURCES.read_text()) if SOURCES.exists() else None
    if found is None or not found[1].startswith("http"):
        raise SlipwayError(
            "nobody has said where releases are",
            hint="--from https://…/repository, or an ISO or a drive with one",
        )
    return found[1].rstrip("/").rpartition("/")[0]


def chosen(releases: Sequence[Release], name: str | None) -> Release:
    """The release of this name, or the newest. Raises SlipwayError."""
    if not releases:
        raise SlipwayError("the repository has no release", hint="./build.sh makes one")
    known = {each.name: each for each in releases}
    if name is None:
        return releases[-1]
    if name not in known:
        raise SlipwayError(f"there is no release {name}", hint=f"there are: {', '.join(known)}")
    return known[name]


@contextmanager
def medium(place: Path) -> Iterator[Path]:
    """The repository of an ISO, drive or folder while the context lasts. Raises SlipwayError."""
    if place.is_dir():
        yield place
        return
    with TemporaryDirectory(prefix="slipway-medium-", dir="/run") as folder:
        run(["mount", "-o", "ro", place, folder])
        try:
            yield Path(folder, REPOSITORY)
        finally:
            run(["umount", folder])


def on_medium(repository: Path) -> tuple[Release, ...]:
    """The releases of a medium. Raises SlipwayError."""
    try:
        return _parse((repository / INDEX).read_bytes())
    except (OSError, ValidationError):
        raise SlipwayError(
            "there is no release on it", where=str(repository), hint="Slipway's ISO has one"
        ) from None


def share(release: Path, address: str) -> str:
    """Copy a release from a medium to where members find it; gives their address for it.

    address: this node's, empty on a node alone. Raises OSError.
    """
    shutil.rmtree(SHARED, ignore_errors=True)
    new = SHARED / f"{release.name}.new"
    shutil.copytree(release, new)
    new.rename(SHARED / release.name)
    host = f"http://{ports.endpoint(address, ports.TEMPLATES)}" if address else ""
    return f"{host}/{SHARED.name}/{release.name}"


def would_remove(name: str, source: str, *, zfs: bool) -> list[str]:
    """Packages that the node would lose with a release. Changes nothing. Raises SlipwayError."""
    with TemporaryDirectory() as folder:
        sources, lists = Path(folder, SOURCES.name), Path(folder, "lists")
        sources.write_text(_sources(name, source))
        lists.mkdir()
        # apt fetches as another user.
        Path(folder).chmod(0o755)
        own = (f"Dir::Etc::SourceList={sources}", f"Dir::State::Lists={lists}")
        apt = [*APT, *(f"--option={each}" for each in (*own, f"Dir::Cache={folder}"))]
        _update(apt)
        gone = removed(run([*apt, *AHEAD, "--simulate", *_wanted(zfs)]).stdout)
    # What came only for other packages takes those with it that still need it, and they are named.
    automatic = run(["apt-mark", "showauto", *gone]).stdout.split() if gone else []
    return [name for name in gone if name not in automatic]


def prepare(name: str, source: str, *, zfs: bool) -> None:
    """Have all packages here, and none installed. Raises SlipwayError."""
    write_atomically(SOURCES, _sources(name, source))
    _update(APT)
    run([*APT, *AHEAD, "--download-only", *_wanted(zfs)])


def _update(apt: Sequence[str]) -> None:
    try:
        run([*apt, "update", "--error-on=any"])
    except CommandFailed as error:
        if not FUTURE.search(error.output):
            raise
        raise SlipwayError(
            "the release is from the future, by this node's clock",
            hint="set the clock that is wrong, here or on the computer that built it",
        ) from error


def _sources(name: str, source: str) -> str:
    own = SHARED / name
    address = f"file:{own}" if own.exists() else source
    return render("agent/upgrade/slipway.sources", release=name, address=address, key=SITE_KEY)


def install(*, zfs: bool) -> None:
    """Install what `prepare` has fetched; safe to repeat after a crash. Raises CommandFailed."""
    run(["dpkg", "--configure", "--pending"])
    run([*APT, "--yes", "dist-upgrade", *_wanted(zfs)])


def removed(simulated: str) -> list[str]:
    """What apt would remove, and nothing replaces. simulated: what apt told."""
    return [name for name in REMOVED.findall(simulated) if not REPLACED.match(name)]


def has_zfs() -> bool:
    """Whether the node has OpenZFS. Raises CommandFailed."""
    query = ["dpkg-query", "--show", "--showformat=${db:Status-Status}", "zfsutils-linux"]
    try:
        return run(query).stdout == "installed"
    except CommandFailed:
        return False


def _wanted(zfs: bool) -> tuple[str, ...]:
    return (NODE, ZFS) if zfs else (NODE,)


def _parse(text: bytes) -> tuple[Release, ...]:
    return _RELEASES.validate_json(text)["releases"]
