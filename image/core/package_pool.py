"""The downloaded Debian packages, and the local repositories from which the build installs.

Each file is downloaded once and stored under its SHA-256. No tree ever sees the mirror.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from email.utils import format_datetime
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Lock
from urllib.parse import quote, unquote

from agent.core.errors import SlipwayError
from agent.core.process import run
from image.core.cache import hash_file
from image.core.debian_archive import SECURITY_POOL
from image.core.hard_links import link_or_copy
from image.core.lock import LockedPackage, PackageLock, format_paragraphs
from image.core.progress import OutputListener

APT_HELPER = "/usr/lib/apt/apt-helper"
LOCAL_APT_CONF = """Acquire::Languages "none";
APT::Install-Recommends "false";
APT::Sandbox::User "root";
"""
UNUSED_SECONDS = 30 * 86400
# apt's settings for the snapshots of the main archive and of the security archive.
SNAPSHOT_SETTINGS = (
    "Acquire::Snapshots::URI::Origin::Debian",
    "Acquire::Snapshots::URI::Override::Label::Debian-Security",
)
SNAPSHOT_DELAY_SECONDS = 86400


@dataclass(frozen=True)
class PackagePool:
    """The directory of downloaded packages.

    Attributes:
        apt: The directory with the mirror's sources.list and apt.conf.
        kept: A release directory that is searched before the mirror.
        date: The lock's date. Debian's snapshot archive has its packages as of that time.
    """

    folder: Path
    apt: Path
    kept: Path | None = None
    date: int = 0
    _verified: set[str] = field(default_factory=set, init=False)
    # Steps that need the same file must not both download it.
    _busy: Lock = field(default_factory=Lock, init=False)

    def link(self, packages: Sequence[LockedPackage], target: Path, hear: OutputListener) -> None:
        """Link the packages' files into `target`, under their usual names.

        Raises:
            SlipwayError: A file is not available with the SHA-256 that the lock records.
        """
        self._obtain(packages, hear)
        for package in packages:
            link_or_copy(self.folder / package.sha256, target / package.file_name)

    def copy_present(self, packages: Sequence[LockedPackage], target: Path) -> None:
        """Add to `target` those files that the pool has and `target` lacks."""
        for package in packages:
            source, path = self.folder / package.sha256, target / package.file_name
            if source.exists() and not path.exists():
                link_or_copy(source, path)

    def extract(self, packages: Sequence[LockedPackage], root: Path, hear: OutputListener) -> None:
        """Unpack the packages' files into `root`, without running their scripts."""
        self._obtain(packages, hear)
        for package in packages:
            run(["dpkg-deb", "--extract", self.folder / package.sha256, root])

    @contextmanager
    def serve(
        self, packages: Sequence[LockedPackage], suite: str, hear: OutputListener
    ) -> Iterator[Path]:
        """Yield a directory with a repository of these packages, its sources.list and apt.conf."""
        with self._make_scratch() as apt:
            self._obtain(packages, hear)
            for package in packages:
                link_or_copy(self.folder / package.sha256, apt / f"{package.sha256}.deb")
            index = apt / "Packages"
            index.write_text(
                format_paragraphs({**x.fields, "Filename": f"{x.sha256}.deb"} for x in packages)
            )
            date = format_datetime(datetime.fromtimestamp(0, UTC), usegmt=True)
            sums = f"\n {hash_file(index)} {index.stat().st_size} {index.name}"
            release = {"Suite": suite, "Codename": suite, "Date": date, "SHA256": sums}
            (apt / "Release").write_text(format_paragraphs([release]))
            (apt / "sources.list").write_text(f"deb [trusted=yes] copy:{quote(str(apt))} ./\n")
            (apt / "apt.conf").write_text(LOCAL_APT_CONF)
            yield apt

    def delete_unused(self, lock: PackageLock) -> None:
        """Delete the files that are not in the lock, and that no build has linked for 30 days."""
        needed, limit = {each.sha256 for each in lock.packages}, time.time() - UNUSED_SECONDS
        for path in self.folder.glob("?" * 64):
            if path.name not in needed and path.stat().st_ctime < limit:
                path.unlink(missing_ok=True)

    def _obtain(self, packages: Sequence[LockedPackage], hear: OutputListener) -> None:
        with self._busy:
            self._fetch_missing(packages, hear)

    def _fetch_missing(self, packages: Sequence[LockedPackage], hear: OutputListener) -> None:
        if self.kept and (missing := self._list_missing(packages)):
            files = {path.name: path for path in self.kept.glob("*/*.deb")}
            with self._make_scratch() as scratch:
                for package in (each for each in missing if each.file_name in files):
                    link_or_copy(files[package.file_name], scratch / package.sha256)
                self._add_verified(scratch)
        errors: list[str] = []
        for locate in self._list_sources():
            if not (missing := self._list_missing(packages)):
                return
            errors += self._download({locate(each): each for each in missing}, hear)
        if missing := self._list_missing(packages):
            name = missing[0].fields["Filename"].rpartition("/")[2]
            raise SlipwayError(
                f"{len(missing)} locked packages are not available with their recorded SHA-256; "
                f"the first is {missing[0].file_name}",
                hint="Mirrors drop replaced versions. Build from a kept release with --locked "
                "out/repository/RELEASE, or use the newest packages with --refresh.\n  "
                + next((line for line in errors if f"/{name} " in unquote(line)), ""),
            )

    def _list_sources(self) -> Iterator[Callable[[LockedPackage], str]]:
        """Yield the functions that give a package's URL, in the order in which they are tried."""
        lines = (self.apt / "sources.list").read_text().splitlines()
        urls = [next(word for word in line.split() if ":" in word) for line in lines]
        yield partial(_locate, urls[0], urls[-1])
        # A point release moves security updates to the main archive.
        yield partial(_locate, urls[0], "")
        if self.date:
            show = ["apt-config", f"--config-file={self.apt / 'apt.conf'}", "dump", "--format=%v"]
            archives = [run([*show, key]).stdout.strip() for key in SNAPSHOT_SETTINGS]
            # The archive imports a state some hours after Debian has signed it.
            for date in (self.date, self.date + SNAPSHOT_DELAY_SECONDS) if all(archives) else ():
                stamp = f"{datetime.fromtimestamp(date, UTC):%Y%m%dT%H%M%SZ}"
                main, security = (each.replace("@SNAPSHOTID@", stamp) for each in archives)
                yield partial(_locate, main, security)

    def _list_missing(self, packages: Sequence[LockedPackage]) -> list[LockedPackage]:
        """Return the packages without an intact file. Published releases share the files."""
        for name in {each.sha256 for each in packages} - self._verified:
            if (self.folder / name).exists() and hash_file(self.folder / name) == name:
                self._verified.add(name)
        return [each for each in packages if each.sha256 not in self._verified]

    def _download(self, packages: Mapping[str, LockedPackage], hear: OutputListener) -> list[str]:
        """Download what exists of these packages by URL, and return apt's error messages."""
        errors: list[str] = []

        def listen(line: str) -> None:
            errors.extend([line] if line.startswith("E:") else [])
            hear(line)

        with self._make_scratch() as scratch:
            command = [APT_HELPER, f"--config-file={self.apt / 'apt.conf'}"]
            command += ["--option=APT::Sandbox::User=root", "download-file"]
            for url, package in packages.items():
                command += [url, str(scratch / package.sha256), f"SHA256:{package.sha256}"]
            run(command, check=False, on_line=listen)
            self._add_verified(scratch)
        return errors

    def _add_verified(self, scratch: Path) -> None:
        for path in scratch.iterdir():
            if not path.is_symlink() and hash_file(path) == path.name:
                path.rename(self.folder / path.name)
                self._verified.add(path.name)

    @contextmanager
    def _make_scratch(self) -> Iterator[Path]:
        self.folder.mkdir(parents=True, exist_ok=True)
        with TemporaryDirectory(dir=self.folder, prefix="scratch-") as name:
            yield Path(name)


def _locate(main: str, security: str, package: LockedPackage) -> str:
    """Return the package's URL. Without a security archive, an update is sought in the main one."""
    path = package.fields["Filename"]
    if security and path.startswith(SECURITY_POOL):
        return f"{security.rstrip('/')}/{quote(path)}"
    return f"{main.rstrip('/')}/{quote(path.replace(SECURITY_POOL, 'pool/'))}"
