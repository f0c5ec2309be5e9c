"""The files that `slipway prepare` adds to an ISO image, and how the installer reads them.

The directory /slipway of the ISO may hold an answer file, the location of one, and a first-boot
program.
"""

from __future__ import annotations

from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.toml import parse_toml
from installer.answers.locations import ANSWER_ON_MEDIUM_PATH, AnswerSourceError, PreparedSource

PREPARED_DIR = ANSWER_ON_MEDIUM_PATH.parent
SOURCE_PATH = PREPARED_DIR / "source.toml"
FIRST_BOOT_PATH = PREPARED_DIR / "first-boot"
MAXIMUM_PROGRAM_BYTES = 1 << 20
# systemd can only run scripts and ELF binaries.
PROGRAM_MAGIC_BYTES = (b"#!", b"\x7fELF")


def read_embedded_answer_location(path: Path = SOURCE_PATH) -> PreparedSource:
    """Read the prepared answer location, which is empty without the file. Raises SourceError."""
    try:
        return (
            parse_embedded_answer_location(path.read_bytes(), str(path))
            if path.exists()
            else PreparedSource()
        )
    except OSError as error:
        raise AnswerSourceError(f"cannot be read: {error.strerror}", where=str(path)) from None


def parse_embedded_answer_location(content: bytes, name: str) -> PreparedSource:
    """Parse source.toml. `name` identifies the file in messages. Raises SourceError."""
    try:
        return PreparedSource.model_validate(parse_toml(content.decode()))
    except ValueError:
        raise AnswerSourceError(
            "the file is damaged or was written by another version of Slipway",
            where=name,
            hint="Prepare the ISO again, with the version of Slipway that is on it.",
        ) from None


def program_too_large_error(where: str) -> SlipwayError:
    """Return the error for a program of more than MAXIMUM_PROGRAM_BYTES."""
    limit = f"{MAXIMUM_PROGRAM_BYTES >> 20} MiB"
    return SlipwayError(f"the first-boot program is larger than {limit}", where=where)


def check_first_boot_program(content: bytes, where: str) -> None:
    """Raise SlipwayError if the content cannot be a first-boot program.

    Scripts must already be normalized with `agent.core.text_encoding.normalize_script`.
    """
    if len(content) > MAXIMUM_PROGRAM_BYTES:
        raise program_too_large_error(where)
    if not content.startswith(PROGRAM_MAGIC_BYTES):
        raise SlipwayError(
            "this is not a program",
            where=where,
            hint='A script starts with "#!" and the path of its interpreter.',
        )
