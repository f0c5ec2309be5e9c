"""Adds ISOs, disk images, container templates and snippets to a storage, by upload or download."""

from __future__ import annotations

import base64
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http import HTTPStatus
from pathlib import Path
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, ValidationError

from agent.api.decoding import merge_values
from agent.api.errors import ApiError, invalid
from agent.api.parameters import Flag, NodeParameters
from agent.api.routing import Upload, route
from agent.api.storages.catalogue import StorageParameters, find_storage
from agent.api.storages.form import UploadForm
from agent.api.tasks import start_task
from agent.api.volume_ids import check_volume_name
from agent.core.caller import Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.guests.images import uploads
from agent.guests.images.model import Algorithm, Checksum, Destination
from agent.guests.images.store import classify_name
from agent.runtime.dispatch.router import authorize, call

STORAGE = "/nodes/{node}/storage/{storage}"
# In Base64, this fits into one call to another member.
PART_BYTES = 720 << 10
Url = Annotated[str, Field(max_length=4096), AfterValidator(uploads.check_url)]


def _require_verification(verify: bool) -> bool:
    if not verify:
        raise ValueError("certificates are always verified; add your CA to the node")
    return verify


class FileParameters(StorageParameters):
    """A new file. An upload has these values in its form, in which `filename` is the file."""

    content: Literal["iso", "vztmpl", "import", "snippets"] | None = None
    filename: str | None = None
    checksum: str | None = None
    algorithm: Algorithm | None = Field(None, alias="checksum-algorithm")


class UrlParameters(NodeParameters):
    """A file on a web server."""

    url: Url
    verify: Annotated[Flag, AfterValidator(_require_verification)] = Field(
        True, alias="verify-certificates"
    )


class DownloadParameters(FileParameters, UrlParameters):
    """A file to download."""

    compression: Literal["gz", "lzo", "zst", "bz2", "xz"] | None = Field(
        None, description="Decompress the file, after its checksum has been verified."
    )


@route("POST", STORAGE + "/upload", Role.ADMINISTRATOR)
def upload_file(params: FileParameters, upload: Upload) -> str:
    """Upload an ISO, a disk image or a container template. It replaces an unused namesake."""
    authorize(uploads.begin_upload, current_caller())
    form, node = UploadForm(upload), params.node
    early = _add_form_values(params, form)
    destination = _choose_destination(early)
    begin = uploads.BeginRequest(destination=destination, size_bytes=upload.length)
    with _deleting_after_failure(call(uploads.begin_upload, begin, node), node) as partial:
        for index, data in enumerate(form.read_file(PART_BYTES)):
            text, offset = base64.b64encode(data).decode(), index * PART_BYTES
            part = uploads.WriteRequest(partial=partial, offset=offset, data=text)
            call(uploads.write_upload, part, node)
        late = _add_form_values(params, form)
        if (late.content, late.filename) != (early.content, early.filename):
            raise invalid("filename", "the file's name and content must precede the file")
        finish = uploads.FinishRequest(
            destination=destination, partial=partial, checksum=_parse_checksum(late)
        )
        try:
            return start_task("imgcopy", "", node, [(uploads.finish_upload, finish)])
        except SlipwayError as error:
            if error.code != ErrorCode.INVALID:
                raise
            raise invalid(
                "filename", "; ".join(filter(None, (error.message, error.hint)))
            ) from None


@route("POST", STORAGE + "/download-url", Role.ADMINISTRATOR)
def download_file(params: DownloadParameters) -> str:
    """Have the node download an ISO, a disk image or a container template."""
    authorize(uploads.download_file, current_caller())
    destination = _choose_destination(params)
    request = uploads.DownloadRequest(
        destination=destination,
        url=params.url,
        checksum=_parse_checksum(params),
        decompress=params.compression is not None,
    )
    step = (uploads.download_file, request)
    try:
        return start_task("download", destination.name, params.node, [step])
    except SlipwayError as error:
        if error.code != ErrorCode.CONFLICT:
            raise
        # The Terraform provider bpg matches the first words.
        message = f"refusing to override existing file: {destination.name} already exists"
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message) from None


@route("GET", "/nodes/{node}/query-url-metadata", Role.ADMINISTRATOR)
def query_url(params: UrlParameters) -> dict[str, object]:
    """Have the node ask a web server for a file's size and type."""
    found = call(uploads.inspect_url, uploads.UrlRequest(url=params.url), params.node)
    values = {"filename": found.name, "mimetype": found.media_type, "size": found.size_bytes}
    return {key: value for key, value in values.items() if value not in (None, "")}


def _add_form_values(params: FileParameters, form: UploadForm) -> FileParameters:
    values = merge_values(params.model_dump(by_alias=True, exclude_none=True), form.fields)
    # Some clients send the file's path.
    name = form.file_name.replace("\\", "/").rpartition("/")[2]
    parsed = FileParameters.parse({"filename": name, **values})
    if parsed.checksum and parsed.algorithm:
        _parse_checksum(parsed)
    return parsed


def _choose_destination(params: FileParameters) -> Destination:
    content, name = params.content, params.filename
    if content is None or name is None:
        raise invalid("filename" if content else "content", "it is required, before any file")
    try:
        check_volume_name(content, name)
    except ValueError as error:
        raise invalid("filename", str(error)) from None
    if name.lower().endswith((".ova", ".ovf")) or (
        content == "import" and classify_name(name) == "archive"
    ):
        raise invalid("filename", "to import an appliance, run: slipway guest import")
    storage = find_storage(params.storage, params.node)
    storage.require_content(content, "content")
    kind = {"vztmpl": "template", "snippets": "snippet"}.get(content, "image")
    return Destination.model_validate({"storage": storage.name, "kind": kind, "name": name})


def _parse_checksum(params: FileParameters) -> Checksum | None:
    if not params.checksum and not params.algorithm:
        return None
    if not params.checksum or not params.algorithm:
        raise invalid("checksum", "give both checksum and checksum-algorithm")
    try:
        return Checksum(algorithm=params.algorithm, digest=params.checksum)
    except ValidationError:
        raise invalid("checksum", f"it is not a digest of {params.algorithm}") from None


@contextmanager
def _deleting_after_failure(partial: Path, node: str) -> Iterator[Path]:
    try:
        yield partial
    except BaseException:
        # If the node is unreachable, a later upload deletes the file.
        with suppress(SlipwayError, OSError):
            call(uploads.delete_upload, uploads.PartialRequest(partial=partial), node)
        raise
