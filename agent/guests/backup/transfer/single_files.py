"""Lists and extracts single files of a mounted backup, without mounting a guest's file system.

A guest controls its file systems, so they are parsed by a program that has no privileges and no
network: grub-fstest for a VM's disks, and a script for a container's archives.
"""

from __future__ import annotations

import os
import re
import time
from abc import ABC, abstractmethod
from collections.abc import Generator, Iterable, Iterator, Sequence
from contextlib import closing, contextmanager
from functools import lru_cache
from pathlib import Path, PurePosixPath

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import ERROR_CHARACTERS, Argument, start_program
from agent.core.progress import Meter, metering
from agent.guests.backup.containers import find_archive
from agent.guests.backup.model import Backup
from agent.guests.backup.transfer.disks import SavedDisk, read_saved_disks
from agent.guests.backup.transfer.layout import SEGMENT_BYTES
from agent.guests.backup.transfer.view import File, View, mount_view
from agent.guests.containers.query import read_metadata
from agent.guests.containers.rootfs import SPARE_ID

# No account and no container has this id.
PARSER_ID = SPARE_ID + 1
UNPRIVILEGED = (
    *("unshare", "--net", "--ipc", "--", "prlimit", f"--as={4 << 30}", "--core=0", "--"),
    *("setpriv", f"--reuid={PARSER_ID}", f"--regid={PARSER_ID}", "--clear-groups"),
    *("--no-new-privs", "--bounding-set=-all", "--"),
)
# The arguments are the archive, "ls" or "cat", and the member.
READ_ARCHIVE_SCRIPT = """import os, shutil, sys, tarfile
verb, wanted = sys.argv[2:]
with tarfile.open(sys.argv[1], "r:") as archive:
    members = {os.path.normpath("/" + each.name): each for each in archive}
    if wanted not in members:
        sys.exit("file not found")
    if verb == "cat":
        try:
            source = archive.extractfile(members[wanted])
        except (KeyError, RecursionError):
            source = None
        shutil.copyfileobj(source or sys.exit("not a regular file"), sys.stdout.buffer)
    elif not members[wanted].isdir():
        sys.exit("not a directory")
    for path, each in members.items():
        if verb == "ls" and os.path.dirname(path) == wanted != path:
            name = os.path.basename(path) + "/" * each.isdir()
            sys.stdout.buffer.write(os.fsencode(name) + b"\\n")"""
CHUNK_BYTES, MAX_LISTING_BYTES = 1 << 20, 16 << 20
CACHED_SEGMENTS = 16
# In `ls -l` of GRUB, the size or DIR, the time if the file system has one, and the name.
GRUB_ENTRY = re.compile(r"(?:DIR|\d+|\?+) +(?:\d{14} )?(.+)")


def list_directory(backup: Backup, path: PurePosixPath) -> list[str]:
    """Return the names in a directory; those of directories end with "/". Raises SlipwayError.

    The root directory of a VM's backup has its disks, partitions and logical volumes.
    """
    with _open_reader(backup) as reader:
        return sorted(reader.list(path))


def extract_file(backup: Backup, path: PurePosixPath, output: Path) -> None:
    """Copy a file to a new one that only root can read. Raises SlipwayError, OSError."""
    try:
        output.touch(mode=0o600, exist_ok=False)
    except FileExistsError:
        raise SlipwayError("the file exists", where=str(output), code=ErrorCode.CONFLICT) from None
    try:
        with _open_reader(backup) as reader, output.open("wb") as file:
            meter = Meter(f"extracting {path.name}", lambda: (output.stat().st_size, 0))
            with metering(meter), closing(reader.read(path)) as chunks:
                file.writelines(chunks)
    except BaseException:
        output.unlink()
        raise


class _Reader(ABC):
    """Runs a parser on the files of a mounted view."""

    def __init__(self, view: View, folder: Path) -> None:
        self._view, self._folder = view, folder

    @abstractmethod
    def list(self, path: PurePosixPath) -> Iterable[str]:
        """Return the names in a directory."""

    @abstractmethod
    def read(self, path: PurePosixPath) -> Generator[bytes]:
        """Yield the content of a file."""

    def _run(self, path: PurePosixPath, *argv: Argument) -> Generator[bytes]:
        with start_program([*UNPRIVILEGED, *argv]) as parser:
            yield from iter(lambda: parser.read(CHUNK_BYTES), b"")
            result = parser.wait()
        if self._view.errors:
            raise self._view.errors[0]
        if result.status:
            reason = " ".join(result.stderr[-ERROR_CHARACTERS:].split())
            raise _make_path_error(path, "".join(filter(str.isprintable, reason)))

    def _run_for_lines(self, path: PurePosixPath, *argv: Argument) -> Sequence[str]:
        text = b""
        with closing(self._run(path, *argv)) as chunks:
            for chunk in chunks:
                if len(text := text + chunk) > MAX_LISTING_BYTES:
                    raise _make_path_error(path, "the directory has too many entries")
        lines = text.decode(errors="replace").split("\n")
        return ["".join(x if x.isprintable() else "?" for x in line) for line in lines if line]


class _ContainerReader(_Reader):
    """Each archive is a file of the view, named by its position in `mount_paths`."""

    def __init__(self, view: View, folder: Path, mount_paths: Sequence[str]) -> None:
        super().__init__(view, folder)
        self._mount_paths = mount_paths

    def list(self, path: PurePosixPath) -> Iterable[str]:
        volumes = (x for x in map(PurePosixPath, self._mount_paths) if x.parent == path != x)
        names = self._run_for_lines(path, *self._argv("ls", path))
        return {*names, *(f"{each.name}/" for each in volumes)}

    def read(self, path: PurePosixPath) -> Generator[bytes]:
        return self._run(path, *self._argv("cat", path))

    def _argv(self, verb: str, path: PurePosixPath) -> tuple[Argument, ...]:
        disk = max(filter(path.is_relative_to, self._mount_paths), key=len)
        archive = self._folder / str(self._mount_paths.index(disk))
        member = str("/" / path.relative_to(disk))
        return "python3", "-I", "-S", "-c", READ_ARCHIVE_SCRIPT, archive, verb, member


class _VmReader(_Reader):
    """Each disk is a file of the view, named by its target."""

    def __init__(self, view: View, folder: Path, targets: Sequence[str]) -> None:
        super().__init__(view, folder)
        self._targets = targets
        disks = (str(folder / each) for each in targets)
        self._grub = ("grub-fstest", f"--diskcount={len(targets)}", *disks)

    def list(self, path: PurePosixPath) -> Iterable[str]:
        if not path.name:
            return [f"{name}/" for name in self._list_devices()]
        place = f"{self._locate(path).rstrip('/')}/"
        lines = self._run_for_lines(path, *self._grub, "ls", "--", "-l", "-a", place)
        names = {found[1] for line in lines if (found := GRUB_ENTRY.fullmatch(line))}
        # GRUB succeeds if it cannot list a directory.
        if not names:
            raise _make_path_error(path, "it is empty, missing, or in an unknown file system")
        return names - {"./", "../"}

    def read(self, path: PurePosixPath) -> Generator[bytes]:
        return self._run(path, *self._grub, "cat", self._locate(path))

    def _locate(self, path: PurePosixPath) -> str:
        devices, (name, *rest) = self._list_devices(), path.parts[1:] or ("",)
        if name not in devices:
            raise _make_path_error(path, f"a path begins with one of /{', /'.join(devices)}")
        return f"({devices[name]})/{'/'.join(rest)}"

    def _list_devices(self) -> dict[str, str]:
        """Return GRUB's name of each device by ours, such as "loop0,gpt2" by "vda2"."""
        lines = self._run_for_lines(PurePosixPath("/"), *self._grub, "ls") if self._targets else ()
        devices = {}
        for device in re.findall(r"\(([^()]+)\)", " ".join(lines)):
            found = re.fullmatch(r"loop(\d+)(?:,[a-z]+(\d+))?", device)
            if found and int(found[1]) < len(self._targets):
                devices[f"{self._targets[int(found[1])]}{found[2] or ''}"] = device
            elif device.startswith(("lvm/", "md/", "ldm/")):
                devices[device.replace("/", "-")] = device
        return devices


def _make_path_error(path: PurePosixPath, reason: str) -> SlipwayError:
    return SlipwayError(
        f"{path} cannot be read from the backup: {reason}",
        hint="To list its directories, run: slipway backup files GUEST --from REPOSITORY",
    )


@contextmanager
def _open_reader(backup: Backup) -> Iterator[_Reader]:
    if backup.kind == "vm":
        entries = {name: _present_disk(x) for name, x in read_saved_disks(backup.path).items()}
        paths = []
    else:
        disks = [each for each in read_metadata(backup.path).attached if each.backup]
        entries = {str(n): _present_file(find_archive(backup.path, x)) for n, x in enumerate(disks)}
        paths = [str(each.path) for each in disks]
    view = View(entries, time.time_ns(), owner=PARSER_ID)
    with mount_view(view) as folder:
        yield (
            _ContainerReader(view, folder, paths) if paths else _VmReader(view, folder, [*entries])
        )


def _present_disk(disk: SavedDisk) -> File:
    read_segment, size = lru_cache(CACHED_SEGMENTS)(disk.read_segment), disk.layout.size

    def read(offset: int, length: int) -> bytes:
        data, end = b"", min(offset + length, size)
        while offset + len(data) < end:
            segment, start = divmod(offset + len(data), SEGMENT_BYTES)
            data += read_segment(segment)[start : start + end - offset - len(data)]
        return data

    return File(size, read)


def _present_file(path: Path) -> File:
    def read(offset: int, length: int) -> bytes:
        with path.open("rb", buffering=0) as file:
            return os.pread(file.fileno(), length, offset)

    return File(path.stat().st_size, read)
