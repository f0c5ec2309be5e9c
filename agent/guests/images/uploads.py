"""The operations that add an image or template from outside the node to a storage.

A call holds at most 1 MiB, so an upload's data arrives in parts, or on agent.service.uploads.
"""

from __future__ import annotations

import base64
from pathlib import Path
from typing import Annotated
from urllib.parse import unquote, urlsplit

from pydantic import AfterValidator, NonNegativeInt, SecretStr

from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.http_download import Downloader
from agent.core.operation import ChangeRequest, Request, Secret, operation
from agent.core.progress import report_output
from agent.core.request_fields import Option
from agent.guests.images import staging, transfer
from agent.guests.images.compression import decompress_in_place
from agent.guests.images.formats import require_regular_file
from agent.guests.images.model import Checksum, Destination, PartialFile, RemoteFile
from agent.guests.images.store import DEFAULT_STORAGE
from agent.guests.templates.free_space import reserve_space
from agent.guests.templates.node_fetcher import DownloadReporter
from agent.node import config

ADMINISTRATOR = Role.ADMINISTRATOR


def check_url(url: str) -> str:
    """Return the URL. Raises ValueError, which does not quote it, unless it is for a web server."""
    try:
        parts = urlsplit(url)
        if parts.scheme in ("http", "https") and parts.hostname and url.isprintable():
            return url
    except ValueError:
        pass
    raise ValueError("only http and https URLs are supported")


def _check_secret_url(url: SecretStr) -> SecretStr:
    check_url(url.get_secret_value())
    return url


Url = Annotated[Secret, AfterValidator(_check_secret_url)]


class BeginRequest(Request):
    """A new upload, an upper bound of its size if one is known, and its start in Base64."""

    destination: Destination
    size_bytes: NonNegativeInt | None = None
    start: Secret | None = None


class PartialRequest(Request):
    """An unfinished upload."""

    partial: PartialFile


class WriteRequest(PartialRequest):
    """The next part of an upload, in Base64."""

    offset: NonNegativeInt
    data: Secret


class StreamRequest(PartialRequest):
    """An upload whose whole data follows on the connection."""

    size_bytes: NonNegativeInt


class FinishRequest(ChangeRequest):
    """A complete upload. It replaces a file of the same name, unless a guest uses that."""

    destination: Destination
    partial: PartialFile
    checksum: Checksum | None = None


class UrlRequest(Request):
    """A URL, which may contain a password."""

    url: Url


class DownloadRequest(ChangeRequest):
    """A file to download. Its name must be unused. `checksum` is that of the server's file."""

    destination: Destination
    url: Url
    checksum: Checksum | None = None
    decompress: bool = False


class TemplateRequest(Request):
    """`source` is the URL of a root file system's archive, or its path on the node."""

    source: Secret
    name: Annotated[
        str, Option("file name, such as mail.tar.zst; default: the source's", "NAME")
    ] = ""
    checksum: Annotated[str, Option("sha256:DIGEST or sha512:DIGEST; a URL needs it", "SUM")] = ""


@operation("storage.upload.begin", role=ADMINISTRATOR, changes=True)
def begin_upload(request: BeginRequest) -> Path:
    """Check the destination, and return the hidden file that receives the upload."""
    path = staging.check_destination(request.destination, replace=True, like=request.size_bytes)
    if request.start:
        staging.verify_start(request.destination, _decode(request.start))
    return staging.create_partial_file(request.destination, path, request.size_bytes)


# The upload's beginning and end are audited. Its parts would fill the audit log.
@operation("storage.upload.write", role=ADMINISTRATOR, changes=False)
def write_upload(request: WriteRequest) -> None:
    """Append a part to the hidden file."""
    staging.append_data(request.partial, request.offset, _decode(request.data))


def _decode(text: SecretStr) -> bytes:
    try:
        return base64.b64decode(text.get_secret_value(), validate=True)
    except ValueError:
        raise SlipwayError("the data is not Base64", code=ErrorCode.INVALID) from None


@operation("storage.upload.cancel", role=ADMINISTRATOR, changes=True)
def delete_upload(request: PartialRequest) -> None:
    """Delete the hidden file."""
    request.partial.unlink(missing_ok=True)


@operation("storage.upload.finish", role=ADMINISTRATOR, changes=True, task=True)
def finish_upload(request: FinishRequest) -> None:
    """Verify an upload, and give it its name. A dry run verifies all but the checksum."""
    destination = request.destination
    try:
        staging.check_destination(destination, replace=True, like=request.partial)
        if request.dry_run:
            staging.verify_format(destination, request.partial)
            return
        staging.keep_file(destination, request.partial, request.checksum, replace=True)
    finally:
        if not request.dry_run:
            request.partial.unlink(missing_ok=True)
    report_output(f"Stored {destination.name} in {destination.storage}.")


@operation("storage.download", role=ADMINISTRATOR, changes=True, task=True)
def download_file(request: DownloadRequest) -> None:
    """Download an image or template from a web server."""
    destination, reporter = request.destination, DownloadReporter()
    path = staging.check_destination(destination, replace=False)
    if request.dry_run:
        return
    partial = staging.create_partial_file(destination, path, None)
    try:
        _make_client().download(
            request.url.get_secret_value(),
            partial,
            None,
            lambda done, size: reporter.show(destination.name, done, size),
            reserve_space,
        )
        checksum = request.checksum
        if request.decompress:
            staging.verify_checksum(destination, partial, checksum)
            checksum = None
            decompress_in_place(partial, destination.name)
        staging.keep_file(destination, partial, checksum, replace=False)
    finally:
        partial.unlink(missing_ok=True)
    report_output(f"Stored {destination.name} in {destination.storage}.")


@operation("template.upload", role=ADMINISTRATOR, changes=True, task=True)
def add_template(request: TemplateRequest) -> None:
    """Copy or download an archive into the node's templates."""
    source = request.source.get_secret_value()
    if source.startswith("/"):
        require_regular_file(Path(source))
        name, origin = Path(source).name, transfer.Origin(
            source, transfer.parse_checksum(request.checksum)
        )
    else:
        name, origin = transfer.describe_url(source, request.checksum)
    destination = Destination(storage=DEFAULT_STORAGE, kind="template", name=request.name or name)
    path = staging.check_destination(destination, replace=False)
    partial = staging.create_partial_file(destination, path, None)
    try:
        transfer.write_verified_copy(origin, destination.name, partial)
        staging.keep_file(destination, partial, None, replace=False)
    finally:
        partial.unlink(missing_ok=True)
    report_output(f"Stored {destination.name}.")


@operation("storage.inspect-url", role=ADMINISTRATOR, changes=False)
def inspect_url(request: UrlRequest) -> RemoteFile:
    """Ask a web server for a file's size and type."""
    url = request.url.get_secret_value()
    media_type, size = _make_client().describe(url)
    name = unquote(urlsplit(url).path).rpartition("/")[2]
    return RemoteFile(name=name, media_type=media_type, size_bytes=size)


def _make_client() -> Downloader:
    return Downloader(proxy=config.load().templates.proxy)
