"""Reads a source's catalogue and verifies its authenticity."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from urllib.parse import quote

from agent.core.http_download import Downloader
from agent.core.text_encoding import decode_text
from agent.guests.templates import aplinfo, openpgp, sha256sums, simplestreams
from agent.guests.templates.catalogue import Template, TemplateError
from agent.node.config import TemplateSource

INDEX_LIMIT_BYTES = 64 << 20
SIGNATURE_LIMIT_BYTES = 1 << 20
MAX_PRODUCT_LISTS = 16


def read_catalogue(source: TemplateSource, web: Downloader) -> tuple[Template, ...]:
    """Return the source's templates. Raises HttpError or TemplateError."""
    require_verifiable_source(source)
    match source.kind:
        case "simplestreams":
            return _simplestreams(source, web, simplestreams.parse_templates)
        case "aplinfo":
            return _aplinfo(source, web)
        case "directory" | "member":
            return sha256sums.parse_templates(_read_digests(source, web), source.url)


def read_cloud_images(source: TemplateSource, web: Downloader) -> tuple[Template, ...]:
    """Return the source's cloud images. Raises HttpError or TemplateError."""
    require_verifiable_source(source)
    match source.kind:
        case "simplestreams":
            return _simplestreams(source, web, simplestreams.parse_cloud_images)
        case "directory":
            return sha256sums.parse_cloud_images(_read_digests(source, web), source.url)
        case "aplinfo" | "member":
            return ()


def require_verifiable_source(source: TemplateSource) -> None:
    """Raise TemplateError unless TLS or a signature authenticates the source's catalogue."""
    if source.kind == "member":
        # Mutual TLS authenticates both sides.
        return
    signed = source.kind != "simplestreams" and bool(source.keyring)
    if source.kind == "aplinfo" and not signed:
        raise TemplateError(
            f"the source {source.name} has no keyring to check its signature with",
            hint="give the source a keyring",
        )
    if source.url.startswith("http:") and not signed:
        raise TemplateError(
            f"the catalogue of the source {source.name} cannot be authenticated",
            where=source.url,
            hint="use an https URL, or a directory or aplinfo source with a keyring",
        )


def _simplestreams(
    source: TemplateSource,
    web: Downloader,
    parse: Callable[[bytes, str, str], tuple[Template, ...]],
) -> tuple[Template, ...]:
    base = source.url.rstrip("/")
    index = f"{base}/{simplestreams.INDEX_PATH}"
    found: list[Template] = []
    paths = simplestreams.parse_product_list_paths(web.read(index, INDEX_LIMIT_BYTES), index)
    if len(paths) > MAX_PRODUCT_LISTS:
        raise TemplateError(
            f"the index names more than {MAX_PRODUCT_LISTS} image lists", where=index
        )
    for path in paths:
        address = f"{base}/{quote(path.lstrip('/'), safe='/:')}"
        document = web.read(address, INDEX_LIMIT_BYTES)
        found += parse(document, base, address)
    return tuple(found)


def _aplinfo(source: TemplateSource, web: Downloader) -> tuple[Template, ...]:
    data = web.read(source.url, INDEX_LIMIT_BYTES)
    text = aplinfo.decompress_index(data, INDEX_LIMIT_BYTES, source.url)
    signature = web.read(aplinfo.signature_url(source.url), SIGNATURE_LIMIT_BYTES)
    openpgp.verify_signature(text, signature, source.keyring, source.url)
    return aplinfo.parse_templates(text, source.url)


def _read_digests(source: TemplateSource, web: Downloader) -> str:
    file = f"{source.url.rstrip('/')}/{sha256sums.FILE_NAME}"
    data = _read(file, web, INDEX_LIMIT_BYTES)
    if source.keyring:
        signature = _read(f"{file}.asc", web, SIGNATURE_LIMIT_BYTES)
        openpgp.verify_signature(data, signature, source.keyring, file)
    return decode_text(data, "replace")


def _read(location: str, web: Downloader, limit_bytes: int) -> bytes:
    if "://" in location:
        return web.read(location, limit_bytes)
    try:
        return Path(location).read_bytes()
    except OSError as error:
        raise TemplateError(f"cannot be read: {error.strerror}", where=location) from error
