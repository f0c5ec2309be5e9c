"""The SHA256SUMS file of a template directory, in the format of sha256sum(1).

A template's name is its relative path without the suffix: debian/13/amd64 for
debian/13/amd64.tar.zst.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from urllib.parse import quote

from agent.core.field_types import TEMPLATE_NAME
from agent.guests.templates.catalogue import (
    ARCHIVE_SUFFIXES,
    CLOUD_IMAGE_SUFFIXES,
    Template,
    TemplateError,
    filter_valid_templates,
)

FILE_NAME = "SHA256SUMS"
LINE_PATTERN = re.compile(r"(?P<digest>[0-9a-fA-F]{64}) [ *](?:\./)?(?P<path>.+)")


def parse(text: str, where: str, suffixes: tuple[str, ...] = ARCHIVE_SUFFIXES) -> dict[str, str]:
    """Return the digests by path, for the files with these suffixes. Raises TemplateError."""
    found = {}
    for line in filter(None, map(str.strip, text.splitlines())):
        match = LINE_PATTERN.fullmatch(line)
        if not match:
            raise TemplateError(f"invalid line in SHA256SUMS: {line[:100]!r}", where=where)
        if match["path"].endswith(suffixes) and re.fullmatch(TEMPLATE_NAME, match["path"]):
            found[match["path"]] = match["digest"].lower()
    return found


def format_digests(digests: Mapping[str, str]) -> str:
    """Format digests as a SHA256SUMS file, sorted by path."""
    return "".join(f"{digest}  {path}\n" for path, digest in sorted(digests.items()))


def parse_templates(text: str, folder: str) -> tuple[Template, ...]:
    """Parse the templates of `folder`, a URL or an absolute path. Raises TemplateError."""
    return _parse_entries(text, folder, ARCHIVE_SUFFIXES)


def parse_cloud_images(text: str, folder: str) -> tuple[Template, ...]:
    """Parse the cloud images of `folder`, a URL or an absolute path. Raises TemplateError."""
    return _parse_entries(text, folder, CLOUD_IMAGE_SUFFIXES)


def _parse_entries(text: str, folder: str, suffixes: tuple[str, ...]) -> tuple[Template, ...]:
    escape = quote if "://" in folder else str
    found = (
        Template(
            names=(template_name_from_path(path, suffixes),),
            location=f"{folder.rstrip('/')}/{escape(path)}",
            digests=(("sha256", digest),),
        )
        for path, digest in parse(text, f"{folder}/{FILE_NAME}", suffixes).items()
    )
    return tuple(filter_valid_templates(found))


def template_name_from_path(path: str, suffixes: tuple[str, ...] = ARCHIVE_SUFFIXES) -> str:
    """Return the name of the template at this relative path."""
    return path.removesuffix(next(filter(path.endswith, suffixes), ""))
