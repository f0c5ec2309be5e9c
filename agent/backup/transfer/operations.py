"""The operations of `slipway backup files` and `slipway backup extract`."""

from __future__ import annotations

import base64
import posixpath
from contextlib import AbstractContextManager
from pathlib import Path, PurePosixPath
from tempfile import TemporaryDirectory
from typing import Annotated

from pydantic import Field

from agent.backup.model import Backup
from agent.backup.options import FROM_REPOSITORY, TIME
from agent.backup.repository import access, editing
from agent.backup.transfer.mounts import mount_backup, requiring_fuse
from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.core.progress import report_output

# The node's system disk and the browser each hold a whole copy.
MAX_READ_BYTES, PART_BYTES = 256 << 20, 1 << 18


class FilesRequest(Request):
    """A path in a guest's backup in the repository `target`. The default is the newest backup."""

    guest: str
    target: Annotated[str, FROM_REPOSITORY]
    time: Annotated[str | None, TIME] = None
    path: Annotated[str, Field(pattern=r"^[^\x00]*$", max_length=4096)] = "/"


class ExtractRequest(FilesRequest):
    """`output` is a new file on the node."""

    output: Path


def _mount(request: FilesRequest) -> AbstractContextManager[Backup]:
    restic = access.open_repository(request.target)
    return mount_backup(restic, editing.find_readable_backup(restic, request.guest, request.time))


def _normalize(path: str) -> PurePosixPath:
    return PurePosixPath(posixpath.normpath(f"/{path.lstrip('/')}"))


@operation("backup.files", role=Role.ADMINISTRATOR, changes=False)
def list_files(request: FilesRequest) -> tuple[str, ...]:
    """List a directory in a backup. The names of directories end with a slash."""
    with requiring_fuse():
        from agent.backup.transfer import single_files
    with _mount(request) as backup:
        return tuple(single_files.list_directory(backup, _normalize(request.path)))


# It reveals a guest's data, so it is audited.
@operation("backup.read-file", role=Role.ADMINISTRATOR, changes=True)
def read_file(request: FilesRequest) -> None:
    """Report a file of a backup as lines of Base64."""
    with requiring_fuse():
        from agent.backup.transfer import single_files
    with _mount(request) as backup, TemporaryDirectory(dir="/var/tmp") as folder:
        copy = Path(folder, "file")
        single_files.extract_file(backup, _normalize(request.path), copy, limit=MAX_READ_BYTES)
        with copy.open("rb") as file:
            while part := file.read(PART_BYTES):
                report_output(base64.b64encode(part).decode())


# It creates a file anywhere on the node, with content that a guest has chosen.
@operation("backup.extract", role=Role.ROOT, changes=True)
def extract_file(request: ExtractRequest) -> None:
    """Copy one file out of a backup."""
    with requiring_fuse():
        from agent.backup.transfer import single_files
    with _mount(request) as backup:
        single_files.extract_file(backup, _normalize(request.path), request.output)
