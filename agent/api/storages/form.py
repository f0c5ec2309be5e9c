"""Reads a multipart form with one file while it arrives."""

from __future__ import annotations

from collections.abc import Iterator
from http import HTTPStatus

from multipart import MultipartError, MultipartSegment, PushMultipartParser, parse_options_header

from agent.api.errors import ApiError, invalid
from agent.api.routing import Upload

MAX_UPLOAD_BYTES = 64 << 30
MAX_FIELD_BYTES, MAX_PARTS = 1024, 16
READ_BYTES = 1 << 16
FILE_PART = "filename"
TOO_LARGE = f"an upload is limited to {MAX_UPLOAD_BYTES >> 30} GiB"


class UploadForm:
    """A form whose file has not been read yet. Methods raise ApiError.

    Attributes:
        fields: The text fields that have arrived. Only `read_file` adds those after the file.
        file_name: The name that the file's part has.
    """

    def __init__(self, upload: Upload) -> None:
        media_type, options = parse_options_header(upload.content_type)
        if media_type != "multipart/form-data" or not options.get("boundary"):
            message = "the body must be multipart/form-data"
            raise ApiError(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, message)
        if (upload.length or 0) > MAX_UPLOAD_BYTES:
            raise ApiError(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, TOO_LARGE)
        self.fields: dict[str, str] = {}
        self._events = _parse(upload, options["boundary"])
        part = self._read_fields()
        if part is None or part.name != FILE_PART:
            raise invalid(FILE_PART, "the form needs a file in a part of this name")
        self.file_name: str = part.filename

    def read_file(self, size: int) -> Iterator[bytes]:
        """Yield the file in pieces of `size` bytes, and read the rest of the form."""
        buffer = bytearray()
        for chunk in self._read_part():
            buffer += chunk
            while len(buffer) >= size:
                yield bytes(buffer[:size])
                del buffer[:size]
        if self._read_fields() is not None:
            raise invalid(FILE_PART, "the form can have only one file")
        if buffer:
            yield bytes(buffer)

    def _read_fields(self) -> MultipartSegment | None:
        """Read up to the next file, and return its part."""
        for part in self._events:
            if not isinstance(part, MultipartSegment):
                continue
            if part.filename is not None:
                return part
            text = b""
            for chunk in self._read_part():
                text += chunk
                if len(text) > MAX_FIELD_BYTES:
                    raise invalid(part.name[:100], f"it exceeds {MAX_FIELD_BYTES} bytes")
            self.fields[part.name[:100]] = text.decode(errors="replace")
        return None

    def _read_part(self) -> Iterator[bytes]:
        for event in self._events:
            if not isinstance(event, bytes | bytearray):
                return
            yield bytes(event)


def _parse(upload: Upload, boundary: str) -> Iterator[MultipartSegment | bytearray | None]:
    """Yield each part's header, its data, and None. A body that ends early is malformed."""
    received = 0
    try:
        parser = PushMultipartParser(boundary, max_segment_count=MAX_PARTS)
        while not parser.closed:
            chunk = upload.stream.read(READ_BYTES)
            received += len(chunk)
            if received > MAX_UPLOAD_BYTES:
                raise ApiError(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, TOO_LARGE)
            yield from parser.parse(chunk)
    except MultipartError:
        raise ApiError(HTTPStatus.BAD_REQUEST, "the form is incomplete or malformed") from None
