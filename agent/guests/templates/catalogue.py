"""Catalogue entries for templates, and their lookup by name."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from agent.core.errors import SlipwayError
from agent.core.field_types import TEMPLATE_NAME

# The archive formats that tar can extract on a node.
ARCHIVE_SUFFIXES = (".tar.xz", ".tar.zst", ".tar.gz", ".tar")
CLOUD_IMAGE_SUFFIXES = (".qcow2", ".img", ".raw")
ARCHITECTURE = "amd64"
MAX_NAME_CHARACTERS = 200
MAX_VERSION_CHARACTERS = 100
MAX_LOCATION_CHARACTERS = 4096
DIGEST_DIGITS = {"sha256": 64, "sha512": 128}


class TemplateError(SlipwayError):
    """A template or template source is missing, invalid or unreachable."""


@dataclass(frozen=True)
class Template:
    """One template in a source's catalogue.

    Attributes:
        names: All of its names; the first is the main one.
        location: An HTTP or HTTPS URL, or an absolute path.
        digests: Pairs of algorithm ("sha256", "sha512") and hexadecimal digest.
        size_bytes: None if the catalogue has no size.
        version: The version as the source writes it.
    """

    names: tuple[str, ...]
    location: str
    digests: tuple[tuple[str, str], ...]
    size_bytes: int | None = None
    version: str = ""

    @property
    def suffix(self) -> str:
        """The archive's suffix, one of `ARCHIVE_SUFFIXES`."""
        return find_archive_suffix(self.location)


def find_archive_suffix(path: str) -> str:
    """Return the one of `ARCHIVE_SUFFIXES` that the path ends with, or ""."""
    return next((suffix for suffix in ARCHIVE_SUFFIXES if path.endswith(suffix)), "")


def is_template_name(text: str) -> bool:
    """Return whether the text is a valid template name, and thus a path inside the store."""
    return len(text) <= MAX_NAME_CHARACTERS and bool(re.fullmatch(TEMPLATE_NAME, text))


def is_digest(algorithm: str, text: str) -> bool:
    """Return whether the text is a hexadecimal digest of this algorithm."""
    return len(text) == DIGEST_DIGITS.get(algorithm) and bool(re.fullmatch("[0-9a-fA-F]+", text))


def escape_control_characters(text: str) -> str:
    """Escape the control characters in a server's text, which a terminal would obey."""
    return "".join(each if each.isprintable() else ascii(each)[1:-1] for each in text)


def filter_valid_templates(templates: Iterable[Template]) -> Iterator[Template]:
    """Drop the entries and names of a catalogue that are unsafe to use in a path or to print."""
    for template in templates:
        names = tuple(dict.fromkeys(filter(is_template_name, template.names)))
        location = template.location
        if (
            names
            and all(is_digest(*digest) for digest in template.digests)
            and location.isprintable()
            and len(location) <= MAX_LOCATION_CHARACTERS
        ):
            version = escape_control_characters(template.version[:MAX_VERSION_CHARACTERS])
            yield replace(template, names=names, version=version)


def check_name(name: str) -> None:
    """Raise TemplateError unless the name is a valid template name."""
    if not is_template_name(name):
        raise TemplateError(
            f"invalid template name: {name!r}",
            hint="names look like debian/13/amd64; see: slipway template list --available",
        )


def expand_with_default_arch(name: str) -> tuple[str, ...]:
    """Return the name as given and with the default architecture. Raises TemplateError."""
    check_name(name)
    return (name, f"{name}/{ARCHITECTURE}")


def find_template(templates: Iterable[Template], name: str) -> Template | None:
    """Return the template of this name, whose architecture is optional. Raises TemplateError."""
    by_name = {known: template for template in templates for known in reversed(template.names)}
    return next(
        (by_name[wanted] for wanted in expand_with_default_arch(name) if wanted in by_name), None
    )
