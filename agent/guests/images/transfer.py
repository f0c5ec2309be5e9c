"""Downloads and copies images into a storage, and verifies their checksums."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote, urlsplit

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.http_client import HttpError
from agent.core.http_download import Downloader
from agent.guests.images.compression import decompress_in_place
from agent.guests.images.formats import ImageError
from agent.guests.images.store import add_image, classify_name, make_file_name
from agent.guests.templates.applied_sources import select_sources
from agent.guests.templates.catalogue import (
    ARCHITECTURE,
    DIGEST_DIGITS,
    Template,
    TemplateError,
    check_name,
    find_template,
    is_digest,
)
from agent.guests.templates.fetch import copy_local_template
from agent.guests.templates.free_space import reserve_space
from agent.guests.templates.node_fetcher import DownloadReporter
from agent.guests.templates.sources import read_cloud_images
from agent.node import config

# Pairs of an algorithm and a hexadecimal digest.
Digests = tuple[tuple[str, str], ...]


@dataclass(frozen=True)
class Origin:
    """The source of an image. `location` is a URL or an absolute path; `ca` is as in Downloader."""

    location: str
    digests: Digests = ()
    size_bytes: int | None = None
    ca: str = ""


def parse_checksum(text: str) -> Digests:
    """Parse "sha256:DIGEST", "sha512:DIGEST", a bare digest, or "". Raises ImageError."""
    if not text:
        return ()
    named, _, digest = text.strip().lower().rpartition(":")
    for algorithm in DIGEST_DIGITS:
        if named in ("", algorithm) and is_digest(algorithm, digest):
            return ((algorithm, digest),)
    raise ImageError(
        "the checksum is invalid", hint="use sha256:DIGEST or sha512:DIGEST", field="checksum"
    )


def describe_url(url: str, checksum: str) -> tuple[str, Origin]:
    """Return the default name and the origin of an image on a web server. Raises ImageError."""
    if not url.startswith(("http://", "https://")) or not url.isprintable():
        raise ImageError("only http and https URLs are supported", field="source")
    if not checksum:
        raise ImageError(
            "a URL needs a checksum",
            where=url,
            hint="add --checksum sha256:DIGEST",
            field="checksum",
        )
    try:
        name = unquote(urlsplit(url).path).rpartition("/")[2]
    except ValueError:
        raise ImageError("the URL is invalid", where=url, field="source") from None
    return make_file_name(name), Origin(url, parse_checksum(checksum))


def name_source_image(name: str) -> str:
    """Return the name under which a source's image is stored. Raises TemplateError."""
    check_name(name)
    return f"{make_file_name(name.removesuffix(f'/{ARCHITECTURE}'))}.img"


def read_offers() -> dict[config.TemplateSource, tuple[Template, ...] | SlipwayError]:
    """Return the cloud images of each template source, or the reason why it did not respond."""
    return {source: _read_offer(source) for source in _list_sources()}


def search_sources(name: str) -> Origin:
    """Return the image of the first template source that has this name. Raises SlipwayError."""
    reasons, code = [], ErrorCode.NOT_FOUND
    for source in _list_sources():
        offer = _read_offer(source)
        if isinstance(offer, SlipwayError):
            reasons.append(f"{source.name}: {' '.join(str(offer).split())}")
            code = ErrorCode.UNAVAILABLE
        elif found := find_template(offer, name):
            return Origin(found.location, found.digests, found.size_bytes, source.ca)
    raise SlipwayError(
        f"no source offers the cloud image {name}",
        hint="\n  ".join((*reasons, "list the images with: slipway image list --available")),
        code=code,
        field="source",
    )


def write_verified_copy(origin: Origin, name: str, partial: Path) -> None:
    """Download or copy a file, whose progress has this name. Raises SlipwayError or OSError."""
    if origin.location.startswith("/"):
        copy_local_template(Path(origin.location), partial)
    else:
        reporter = DownloadReporter()
        Downloader(origin.ca, config.load().templates.proxy).download(
            origin.location,
            partial,
            origin.size_bytes,
            lambda done, size: reporter.show(name, done, size),
            reserve_space,
        )
    verify_checksums(partial, origin)


def transfer_image(origin: Origin, path: Path) -> None:
    """Download or copy an image to its path, and decompress it. Raises SlipwayError or OSError."""

    def write(partial: Path) -> None:
        write_verified_copy(origin, path.name, partial)
        if classify_name(path.name) != "archive":
            decompress_in_place(partial, path.name)

    add_image(path, write, origin.location)


def verify_checksums(path: Path, origin: Origin) -> None:
    """Raise ImageError unless the file has the origin's digests."""
    for algorithm, expected in origin.digests:
        with path.open("rb") as file:
            digest = hashlib.file_digest(file, algorithm).hexdigest()
        if digest != expected.lower():
            raise ImageError(
                f"the file's {algorithm} is {digest}, not {expected}",
                where=origin.location,
                field="checksum",
            )


def _list_sources() -> tuple[config.TemplateSource, ...]:
    return tuple(select_sources(config.load().templates.sources))


def _read_offer(source: config.TemplateSource) -> tuple[Template, ...] | SlipwayError:
    try:
        return read_cloud_images(source, Downloader(source.ca, config.load().templates.proxy))
    except (TemplateError, HttpError) as error:
        return error
