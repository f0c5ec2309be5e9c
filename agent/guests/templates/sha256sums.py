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
    Template,
    TemplateError,
    filter_valid_templates,
    find_archive_suffix,
)

FILE_NAME = "SHA256SUMS"
LINE_PATTERN = re.compile(r"(?P<digest>[0-9a-f]{64}) [ *](?:\./)?(?P<path>.+)")


def parse(text: str, where: str) -> dict[str, str]:
    """Return the digests by path, for the files that can be templates. Raises TemplateError."""
    found = {}
    for line in text.splitlines():
        match = LINE_PATTERN.fullmatch(line)
        if not match:
            raise TemplateError(f"invalid line in SHA256SUMS: {line[:100]!r}", where=where)
        if find_archive_suffix(match["path"]) and re.fullmatch(TEMPLATE_NAME, match["path"]):
            found[match["path"]] = match["digest"]
    return found


def format_digests(digests: Mapping[str, str]) -> str:
    """Format digests as a SHA256SUMS file, sorted by path."""
    return "".join(f"{digest}  {path}\n" for path, digest in sorted(digests.items()))


def parse_templates(text: str, folder: str) -> tuple[Template, ...]:
    """Parse the templates of `folder`, a URL or an absolute path. Raises TemplateError."""
    escape = quote if "://" in folder else str
    found = (
        Template(
            names=(template_name_from_path(path),),
            location=f"{folder.rstrip('/')}/{escape(path)}",
            digests=(("sha256", digest),),
        )
        for path, digest in parse(text, f"{folder}/{FILE_NAME}").items()
    )
    return tuple(filter_valid_templates(found))


def template_name_from_path(path: str) -> str:
    """Return the name of the template at this relative path."""
    return path.removesuffix(find_archive_suffix(path))
