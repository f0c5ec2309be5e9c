"""The files that `slipway prepare` adds to an ISO image, and how the installer reads them.

The directory /slipway of the ISO may hold an answer file, the location of one, and a first-boot
program.
"""

from __future__ import annotations

import tomllib
from pathlib import Path

from agent.core.errors import SlipwayError
from installer.answers.places import MEDIUM, Preparation, SourceError

FOLDER = MEDIUM.parent
SOURCE = FOLDER / "source.toml"
FIRST_BOOT = FOLDER / "first-boot"
MAXIMUM_PROGRAM_BYTES = 1 << 20
# systemd can only run scripts and ELF binaries.
PROGRAM_STARTS = (b"#!", b"\x7fELF")


def load(path: Path = SOURCE) -> Preparation:
    """Read the prepared answer location, which is empty without the file. Raises SourceError."""
    try:
        return parse(path.read_bytes(), str(path)) if path.exists() else Preparation()
    except OSError as error:
        raise SourceError(f"cannot be read: {error.strerror}", where=str(path)) from None


def parse(content: bytes, name: str) -> Preparation:
    """Parse source.toml. `name` identifies the file in messages. Raises SourceError."""
    try:
        return Preparation.model_validate(tomllib.loads(content.decode()))
    except ValueError:
        raise SourceError(
            "the file is damaged or was written by another version of Slipway",
            where=name,
            hint="Prepare the ISO again, with the version of Slipway that is on it.",
        ) from None


def program_too_large(where: str) -> SlipwayError:
    """Return the error for a program of more than MAXIMUM_PROGRAM_BYTES."""
    limit = f"{MAXIMUM_PROGRAM_BYTES >> 20} MiB"
    return SlipwayError(f"the first-boot program is larger than {limit}", where=where)


def check_program(content: bytes, where: str) -> None:
    """Raise SlipwayError if the content cannot be a first-boot program.

    Scripts must already be normalized with `installer.answers.plain_text.plain_script`.
    """
    if len(content) > MAXIMUM_PROGRAM_BYTES:
        raise program_too_large(where)
    if not content.startswith(PROGRAM_STARTS):
        raise SlipwayError(
            "this is not a program",
            where=where,
            hint='A script starts with "#!" and the path of its interpreter.',
        )
