"""Lists and extracts single files of a mounted backup, without mounting a guest's file system.

A guest controls its file systems, so they are parsed by a program that has no privileges and no
network: grub-fstest, debugfs and xfs_db for a VM's disks, and a script for a container's archives.
"""

from __future__ import annotations

import os
import re
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import replace
from functools import lru_cache, partial
from pathlib import Path, PurePosixPath
from typing import BinaryIO

from agent.backup.containers import find_archive
from agent.backup.model import Backup
from agent.backup.transfer import unwritten
from agent.backup.transfer.disks import SavedDisk, read_saved_disks
from agent.backup.transfer.layout import SEGMENT_BYTES
from agent.backup.transfer.view import File, View, mount_view
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import ERROR_CHARACTERS, Argument, start_program
from agent.core.progress import Meter, metering, warn
from agent.core.sizes import format_bytes
from agent.guest_model.lxc.query import read_metadata
from agent.guests.container.rootfs import SPARE_ID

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
GRUB_FILE_SYSTEM = re.compile(r"Filesystem type ([^\s,]+).* - Total size (\d+)", re.DOTALL)
UNIX_FILE_SYSTEMS: dict[str, type[unwritten.UnixFileSystem]] = {
    "ext*": unwritten.Ext,
    "xfs": unwritten.Xfs,
}
UNWRITTEN_WARNING = (
    "parts of the file are not written, and are extracted as zeros. If the VM was not frozen for "
    "the backup, its journal may have data for them; a restore with --as replays the journal"
)
# No disk has this target.
DEVICE_FILE = "_device"


def list_directory(backup: Backup, path: PurePosixPath) -> list[str]:
    """Return the names in a directory; those of directories end with "/". Raises SlipwayError.

    The root directory of a VM's backup has its disks, partitions and logical volumes.
    """
    with _open_reader(backup) as reader:
        return sorted(reader.list(path))


def extract_file(backup: Backup, path: PurePosixPath, output: Path, limit: int = 0) -> None:
    """Copy a file to a new one that only root can read. Raises SlipwayError, OSError.

    limit: refuse a file with more bytes.
    """
    try:
        output.touch(mode=0o600, exist_ok=False)
    except FileExistsError:
        raise SlipwayError("the file exists", where=str(output), code=ErrorCode.CONFLICT) from None
    try:
        with _open_reader(backup) as reader, output.open("wb") as file:
            meter = Meter(f"extracting {path.name}", lambda: (output.stat().st_size, 0))
            with metering(meter), closing(reader.read(path)) as chunks:
                for chunk in chunks:
                    if file.write(chunk) and 0 < limit < file.tell():
                        raise SlipwayError(
                            f"{path} has more than {format_bytes(limit)}",
                            hint="Restore the guest, or run on a node: slipway backup extract",
                        )
            if _keep_only(file, reader.list_written(path, file.tell())):
                warn(UNWRITTEN_WARNING)
    except BaseException:
        output.unlink()
        raise


def _keep_only(file: BinaryIO, written: unwritten.Ranges) -> bool:
    """Overwrite the other parts of a file, which is open at its end. Return whether it has any."""
    size, position, zeros = file.tell(), 0, 0
    for start, end in (*written, (size, size)):
        file.seek(min(position, size))
        for offset in range(position, min(start, size), CHUNK_BYTES):
            zeros += file.write(bytes(min(CHUNK_BYTES, start - offset, size - offset)))
        position = max(position, end)
    return zeros > 0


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

    def list_written(self, path: PurePosixPath, size: int) -> unwritten.Ranges:
        """Return the parts of a file of this size for which `read` yields the right bytes.

        The other parts are zeros.
        """
        return unwritten.EVERYTHING

    def _run(self, path: PurePosixPath, *argv: Argument) -> Generator[bytes]:
        with start_program([*UNPRIVILEGED, *argv]) as parser:
            yield from iter(lambda: parser.read(CHUNK_BYTES), b"")
            result = parser.wait()
        if self._view.errors:
            raise self._view.errors[0]
        if result.status:
            reason = " ".join(result.stderr[-ERROR_CHARACTERS:].split())
            raise _make_path_error(path, "".join(filter(str.isprintable, reason)))

    def _run_for_text(self, path: PurePosixPath, *argv: Argument) -> str:
        text = b""
        with closing(self._run(path, *argv)) as chunks:
            for chunk in chunks:
                if len(text := text + chunk) > MAX_LISTING_BYTES:
                    raise _make_path_error(path, "the directory has too many entries")
        return text.decode(errors="replace")

    def _run_for_lines(self, path: PurePosixPath, *argv: Argument) -> Sequence[str]:
        lines = self._run_for_text(path, *argv).split("\n")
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

    def list_written(self, path: PurePosixPath, size: int) -> unwritten.Ranges:
        device, inside = self._split(path)
        description = self._run_for_text(path, *self._grub, "ls", device)
        found = GRUB_FILE_SYSTEM.search(description)
        try:
            if not found or found[1] == "exfat":
                raise unwritten.UnknownLayoutError("Slipway has no tool for its file system")
            if found[1] == "ntfs":
                with closing(self._run(path, *self._grub, "cat", f"{device}/$MFT")) as table:
                    return unwritten.list_written_on_ntfs(table, inside.name, size)
            if kind := UNIX_FILE_SYSTEMS.get(found[1]):
                file = self._present_device(path, device, int(found[2]) << 10)
                return kind(file, partial(self._run_for_text, path)).list_written(inside)
        except unwritten.UnknownLayoutError as error:
            raise SlipwayError(
                f"it is unknown which parts of {path} hold data: {error.message}",
                hint="To get the file, restore the guest with --as.",
            ) from None
        return unwritten.EVERYTHING

    def _present_device(self, path: PurePosixPath, device: str, size: int) -> Path:
        """Only GRUB knows where the blocks of a partition, logical volume or array are."""

        def read_segment(segment: int) -> bytes:
            start = segment * SEGMENT_BYTES
            blocks = f"{device}{start // 512}+{min(SEGMENT_BYTES, size - start) // 512}"
            return b"".join(self._run(path, *self._grub, "cat", blocks))

        self._view.add_file(
            DEVICE_FILE, replace(_present_segments(size, read_segment), is_nested=True)
        )
        return self._folder / DEVICE_FILE

    def _locate(self, path: PurePosixPath) -> str:
        device, inside = self._split(path)
        return f"{device}{inside}"

    def _split(self, path: PurePosixPath) -> tuple[str, PurePosixPath]:
        """Return GRUB's name of the device, and the path in its file system."""
        devices, (name, *rest) = self._list_devices(), path.parts[1:] or ("",)
        if name not in devices:
            raise _make_path_error(
                path, f"a path begins with one of /{', /'.join(sorted(devices))}"
            )
        return f"({devices[name]})", PurePosixPath("/", *rest)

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
    return _present_segments(disk.layout.size, disk.read_segment)


def _present_segments(size: int, read_segment: Callable[[int], bytes]) -> File:
    read_cached = lru_cache(CACHED_SEGMENTS)(read_segment)

    def read(offset: int, length: int) -> bytes:
        end, parts = min(offset + length, size), []
        for start in range(offset - offset % SEGMENT_BYTES, end, SEGMENT_BYTES):
            parts.append(read_cached(start // SEGMENT_BYTES)[max(offset - start, 0) : end - start])
        return b"".join(parts)

    return File(size, read)


def _present_file(path: Path) -> File:
    def read(offset: int, length: int) -> bytes:
        with path.open("rb", buffering=0) as file:
            return os.pread(file.fileno(), length, offset)

    return File(path.stat().st_size, read)
