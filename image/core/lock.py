"""The lock: every Debian package of a build, with its version and SHA-256.

The file has the format of an apt index, so that apt can install from it. Its first paragraph
describes the lock, and each further one a package. It names no mirror.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.text_encoding import decode_text
from image.core.cache import hash_inputs

FORMAT = "1"
MAX_LOCK_BYTES = 16 << 20
REQUESTED_PREFIX = "Requested-"
# The fields that every package has. Some of them become parts of paths and URLs.
REQUIRED_FIELDS = {
    "Package": r"[a-z0-9][a-z0-9+.-]+",
    "Version": r"[0-9][\w.+~:-]*",
    "Architecture": r"[a-z0-9]+",
    "Filename": r"(?:\w[\w.+~%-]*/)*\w[\w.+~%-]*\.deb",
    "Size": r"[0-9]{1,12}",
    "SHA256": r"[0-9a-f]{64}",
    "Groups": r"[a-z]+(?: [a-z]+)*",
}
# The fields by which apt selects and orders packages, and the name of the source package.
OPTIONAL_FIELDS = (
    *("Source", "Priority", "Essential", "Protected", "Important", "Multi-Arch", "Installed-Size"),
    *("Pre-Depends", "Depends", "Provides", "Conflicts", "Breaks", "Replaces"),
)


@dataclass(frozen=True)
class LockedPackage:
    """One package. `fields` is its paragraph in the lock."""

    fields: Mapping[str, str]

    @property
    def name(self) -> str:
        return self.fields["Package"]

    @property
    def version(self) -> str:
        return self.fields["Version"]

    @property
    def sha256(self) -> str:
        return self.fields["SHA256"]

    @property
    def groups(self) -> list[str]:
        """The parts of the build that need the package; see image.pipeline.locking."""
        return self.fields["Groups"].split()

    @property
    def source(self) -> tuple[str, str]:
        """The name and the version of the source package."""
        name, _, version = self.fields.get("Source", self.name).partition(" ")
        return name, version.strip("()") or self.version

    @property
    def file_name(self) -> str:
        """The name that apt gives the downloaded file."""
        return f"{self.name}_{self.version.replace(':', '%3a')}_{self.fields['Architecture']}.deb"


@dataclass(frozen=True)
class PackageLock:
    """The packages of one build.

    Attributes:
        date: When Debian signed the newest of the package lists, in seconds since 1970.
        requested: For each group, the packages that the build asks for by name.
        tools: The versions of the programs in the tools tree that write the images.
    """

    date: int
    requested: Mapping[str, list[str]]
    tools: Mapping[str, str]
    packages: tuple[LockedPackage, ...]

    def select(self, *groups: str) -> list[LockedPackage]:
        """Return the packages that belong to any of the groups."""
        return [each for each in self.packages if set(groups).intersection(each.groups)]

    def compute_digest(self, *groups: str) -> str:
        """Return a hash of the groups' package files."""
        return hash_inputs({each.file_name: each.sha256 for each in self.select(*groups)})

    def format(self) -> str:
        """Return the text of the lock file."""
        header = {
            "Slipway-Lock": FORMAT,
            "Archive-Date": str(self.date),
            "Packages": str(len(self.packages)),
            "Tools": " ".join(f"{name}={version}" for name, version in self.tools.items()),
            **{REQUESTED_PREFIX + group: " ".join(x) for group, x in self.requested.items()},
        }
        return format_paragraphs([header, *(each.fields for each in self.packages)])


def format_paragraphs(paragraphs: Iterable[Mapping[str, str]]) -> str:
    """Return paragraphs in the format of Debian's control files."""
    return "\n".join("".join(f"{k}: {v}\n" for k, v in each.items()) for each in paragraphs)


def parse_paragraphs(text: str) -> list[dict[str, str]]:
    """Return the first line of each field in each paragraph of a control file."""
    field = re.compile(r"^([\w-]+):[ \t]*(.*)$", re.MULTILINE)
    found = (field.findall(part) for part in re.split(r"\n[ \t]*\n", text))
    return [{name: value.strip() for name, value in fields} for fields in found if fields]


def read_lock(path: Path) -> PackageLock:
    """Read a lock file. Raises SlipwayError if it is missing or invalid."""
    try:
        with path.open("rb") as file:
            content = file.read(MAX_LOCK_BYTES + 1)
    except OSError as error:
        raise _refuse(path, f"cannot be read: {error.strerror}") from error
    if len(content) > MAX_LOCK_BYTES:
        raise _refuse(path, "is larger than 16 MiB")
    header, *paragraphs = parse_paragraphs(decode_text(content, "replace")) or [{}]
    date = header.get("Archive-Date", "")
    if header.get("Slipway-Lock") != FORMAT or not re.fullmatch(r"[0-9]{1,10}", date):
        raise _refuse(path, f"has no header of format {FORMAT}")
    for number, fields in enumerate(paragraphs, 1):
        for name, pattern in REQUIRED_FIELDS.items():
            if not re.fullmatch(pattern, fields.get(name, ""), re.ASCII):
                raise _refuse(path, f"has no valid {name} for package number {number}")
    requested = {
        name.removeprefix(REQUESTED_PREFIX): value.split()
        for name, value in header.items()
        if name.startswith(REQUESTED_PREFIX)
    }
    tools = dict(re.findall(r"(\S+)=(\S+)", header.get("Tools", "")))
    if str(len(paragraphs)) != header.get("Packages"):
        raise _refuse(path, "is incomplete: its header states another number of packages")
    return PackageLock(int(date), requested, tools, tuple(map(LockedPackage, paragraphs)))


def _refuse(path: Path, why: str) -> SlipwayError:
    return SlipwayError(
        f"the lock file {why}", where=str(path), hint="Write a new one with: ./build.sh lock"
    )
