"""aplinfo.dat, the index of appliances that Proxmox VE and TurnKey Linux publish.

Stanzas as in Debian's control files, compressed with gzip, with a detached OpenPGP signature of
the plain text; each stanza has the SHA-512 of its template.
"""

from __future__ import annotations

import io
import re
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from email.message import Message
from email.parser import HeaderParser
from gzip import BadGzipFile, GzipFile
from urllib.parse import urljoin, urlsplit

from agent.guests.templates.catalogue import (
    Template,
    TemplateError,
    filter_valid_templates,
    find_archive_suffix,
)

CONTAINER_TYPE = "lxc"
# The plain distributions; other sections hold appliances.
SYSTEM_SECTION = "system"
# The start of a system's package name: alpine-3.22-default, centos-9-stream-default.
RELEASE_PATTERN = re.compile(r"(?P<distribution>.+?)-(?P<release>[0-9][0-9.]*|current)(?:-|$)")


def signature_url(index: str) -> str:
    """Return the URL of the signature for the index at this URL."""
    return f"{index.removesuffix('.gz')}.asc"


def decompress_index(data: bytes, limit_bytes: int, where: str) -> bytes:
    """Decompress the index if it is compressed. Raises TemplateError."""
    if not data.startswith(b"\x1f\x8b"):
        return data
    try:
        with GzipFile(fileobj=io.BytesIO(data)) as stream:
            text = stream.read(limit_bytes + 1)
    except (BadGzipFile, EOFError, zlib.error) as error:
        raise TemplateError(f"the index cannot be unpacked: {error}", where=where) from error
    if len(text) > limit_bytes:
        raise TemplateError(f"the index is larger than {limit_bytes} bytes", where=where)
    return text


def parse_templates(document: bytes, index: str) -> tuple[Template, ...]:
    """Parse the container templates of the index from the URL `index`. Raises TemplateError."""
    try:
        text = document.decode()
    except UnicodeDecodeError as error:
        raise TemplateError("the index is not text", where=index) from error
    stanzas = (HeaderParser().parsestr(part) for part in re.split(r"\n\s*\n", text.strip()))
    found = list(
        filter_valid_templates(each for stanza in stanzas for each in _templates(stanza, index))
    )
    if not found:
        raise TemplateError("the index lists no container templates", where=index)
    return _give_names_to_newest(found)


def _templates(stanza: Message, index: str) -> Iterator[Template]:
    def field(name: str) -> str:
        return str(stanza.get(name, "")).strip()

    location = _resolve(index, field("Location"))
    if field("Type") != CONTAINER_TYPE or not find_archive_suffix(location) or not field("Package"):
        return
    package, version, architecture = (field(n) for n in ("Package", "Version", "Architecture"))
    names = [package, f"{package}/{version}"]
    if field("Section") == SYSTEM_SECTION:
        # Other sources name "debian-13" debian/13. The field OS has that release only for some
        # templates, so the package's name is parsed too.
        names.append(field("OS").replace("-", "/"))
        if match := RELEASE_PATTERN.match(package):
            names.append(f"{match['distribution']}/{match['release']}")
    yield Template(
        names=tuple(f"{name}/{architecture}" for name in names),
        location=location,
        digests=(("sha512", field("sha512sum")),),
        version=version,
    )


def _resolve(index: str, location: str) -> str:
    """Return the template's URL, or "". An index must not name a file on the node."""
    try:
        address = urljoin(index, location)
        parts = urlsplit(address)
    except ValueError:
        return ""
    return address if parts.scheme in ("http", "https") and parts.netloc else ""


def _give_names_to_newest(found: Sequence[Template]) -> tuple[Template, ...]:
    """Leave a name that several templates share, such as alpine/amd64, to the newest of them."""
    owners = {name: each for each in sorted(found, key=_version_key) for name in each.names}
    named = (
        replace(each, names=tuple(name for name in each.names if owners[name] is each))
        for each in found
    )
    return tuple(each for each in named if each.names)


def _version_key(template: Template) -> tuple[list[int], list[int]]:
    """Sort by release, then by version. The numbers count as numbers: 10 is newer than 9."""
    match = RELEASE_PATTERN.match(template.names[0].partition("/")[0])
    return _numbers(match["release"] if match else ""), _numbers(template.version)


def _numbers(text: str) -> list[int]:
    return [int(number) for number in re.findall("[0-9]+", text)]
