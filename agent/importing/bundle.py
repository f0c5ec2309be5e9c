"""The files that belong to an OVF or VMX file: those in its directory, or in its OVA archive."""

from __future__ import annotations

import hashlib
import os
import posixpath
import re
import stat
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile

from agent.core.errors import ErrorCode
from agent.core.progress import Meter, metering
from agent.guests.images.compression import CHUNK_BYTES
from agent.guests.templates.free_space import reserve_space
from agent.importing.model import SourceError
from agent.importing.settings import MAX_TEXT_BYTES, decode_configuration, split_lines
from agent.importing.streams import MissingEndError, open_decompressed, read_members

MAX_MEMBERS = 10_000
MANIFEST_LINE = r"(SHA1|SHA256|SHA512) ?\((.+)\) ?= *([0-9a-f]+)"


@dataclass(frozen=True)
class Member:
    """A file of a bundle: `length` bytes at an offset of a file of the node."""

    name: str
    path: Path
    offset: int
    length: int

    @property
    def part(self) -> tuple[int, int] | None:
        """The offset and length, unless the member is the whole file."""
        return (self.offset, self.length) if self.offset else None

    def read_chunks(self) -> Iterator[bytes]:
        """Yield the content, and report the progress. Raises SourceError or OSError."""
        done = 0
        meter = Meter(f"Reading {self.name}", lambda: (done, self.length))
        with self.path.open("rb") as file, metering(meter):
            file.seek(self.offset)
            while done < self.length:
                if not (chunk := file.read(min(CHUNK_BYTES, self.length - done))):
                    raise SourceError(f"{self.name!r} is truncated")
                done += len(chunk)
                yield chunk

    def read_start(self, length: int = MAX_TEXT_BYTES + 1) -> bytes:
        """Return the beginning; by default, enough to tell that a text is too long."""
        with self.path.open("rb") as file:
            file.seek(self.offset)
            return file.read(min(length, self.length))


def describe_file(path: Path) -> Member:
    """Return a whole file as a member."""
    return Member(path.name, path, 0, path.stat().st_size)


@dataclass(frozen=True)
class Bundle:
    """The files in a directory, or the `members` of an archive. No name leads to another file."""

    folder: Path | None = None
    members: Mapping[str, Member] | None = None

    def search(self, name: str) -> Member | None:
        """Return the file with this relative name, or None. Raises SourceError if it is unsafe."""
        if re.search(r"^[/\\]|^[A-Za-z]+:[/\\]|(^|[/\\])\.\.([/\\]|$)", name) or "\0" in name:
            raise SourceError(
                f"the source names a file outside its own directory: {name[:200]!r}",
                hint="put all its files into one directory, and refer to them by their plain names",
            )
        name = posixpath.normpath(name)
        if self.folder is None:
            return (self.members or {}).get(name)
        path = self.folder.resolve() / name
        if not os.path.lexists(path):
            return None
        if Path(os.path.realpath(path)) != path or not stat.S_ISREG(path.lstat().st_mode):
            raise SourceError(f"{name!r} is a link or a special file, which is not followed")
        return Member(name, path, 0, path.stat().st_size)

    def find(self, name: str) -> Member:
        """Return the file with this relative name. Raises SourceError."""
        if member := self.search(name):
            return member
        raise SourceError(
            f"the file {name[:200]!r} is missing",
            hint="copy it into the same directory" if self.folder else "the archive is incomplete",
            code=ErrorCode.NOT_FOUND,
        )

    def verify_manifest(self, name: str) -> None:
        """Verify the files that a manifest lists, if it and they exist. Raises SourceError."""
        manifest = self.search(name)
        lines = split_lines(decode_configuration(manifest.read_start())) if manifest else []
        computed: dict[tuple[str, str], str] = {}
        for line in lines:
            if not (match := re.fullmatch(MANIFEST_LINE, line, re.IGNORECASE)):
                raise SourceError(f"the manifest has an invalid line: {line[:100]!r}")
            algorithm, member = match[1].lower(), self.search(match[2].strip())
            if member is None:
                continue
            if (algorithm, member.name) not in computed:
                digest = hashlib.new(algorithm)
                for chunk in member.read_chunks():
                    digest.update(chunk)
                computed[algorithm, member.name] = digest.hexdigest()
            if computed[algorithm, member.name] != match[3].lower():
                raise SourceError(
                    f"{member.name!r} is truncated or damaged: its checksum is not the manifest's",
                    hint=f"copy it again; if you have edited it, delete {name!r}",
                )


def open_ova(path: Path) -> tuple[Bundle, Member]:
    """Return the files of an uncompressed OVA archive, and its OVF file. Raises SourceError."""
    found = {}
    # Some exporters omit the end mark. A missing file is noticed when it is looked up.
    with path.open("rb") as file, suppress(MissingEndError):
        for count, (_, entry) in enumerate(read_members(file)):
            if count >= MAX_MEMBERS:
                raise SourceError(f"the archive has more than {MAX_MEMBERS} members")
            if entry.issparse():
                raise SourceError("the archive has sparse members", hint="extract it first")
            if entry.isreg() and not posixpath.basename(entry.name).startswith("._"):
                found[posixpath.normpath(entry.name)] = entry.offset_data, entry.size
    descriptors = [name for name in found if name.lower().endswith(".ovf")]
    if len(descriptors) != 1:
        raise SourceError(f"an OVA archive needs one OVF file, but this has {len(descriptors)}")
    folder, base = posixpath.split(descriptors[0])
    prefix = folder and f"{folder}/"
    names = {name.removeprefix(prefix): name for name in found if name.startswith(prefix)}
    members = {name: Member(name, path, *found[full]) for name, full in names.items()}
    return Bundle(members=members), members[base]


class Scratch(ExitStack):
    """Temporary files for one import. Large ones are in `folder`, and have no name there.

    The kernel therefore frees their space even after a crash.
    """

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self._folder = folder

    def make_directory(self) -> Path:
        """Return a new directory for small files."""
        return Path(self.enter_context(TemporaryDirectory(prefix="slipway-import-")))

    def store(self, name: str, chunks: Iterable[bytes]) -> Member:
        """Write a sparse file that other programs can open. Raises SlipwayError or OSError."""
        file = self.enter_context(TemporaryFile(dir=self._folder))
        for chunk in chunks:
            if chunk == bytes(len(chunk)):
                file.seek(len(chunk), os.SEEK_CUR)
            else:
                reserve_space(self._folder / "import", 0, None)
                file.write(chunk)
        file.truncate()
        file.flush()
        return Member(name, Path(f"/proc/{os.getpid()}/fd/{file.fileno()}"), 0, file.tell())

    def decompress(self, member: Member) -> Member:
        """Return a decompressed copy of a member."""
        if member.part:
            member = self.store(member.name, member.read_chunks())
        with open_decompressed(member.path, member.name) as stream:
            return self.store(member.name, iter(lambda: stream.read(CHUNK_BYTES), b""))
