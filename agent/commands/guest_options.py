"""The values of options, and the output, that VMs and containers share."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable
from pathlib import Path

from agent.commands.input_files import (
    read_key_list,
    read_password_file,
)
from agent.core.cli_options import split_commas
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.ssh_keys import check_public_key, list_key_lines
from agent.guest_model.metadata import GuestMetadata

MAX_KEY_FILE_BYTES = 256 * 1024
MAX_PASSWORD_FILE_BYTES = 4096


def describe_metadata(metadata: GuestMetadata) -> dict[str, str]:
    """Return the rows of `show` for the metadata that is set, by label."""
    delay = f", then {metadata.start_delay} s delay" if metadata.start_delay else ""
    rows = {
        "Description": metadata.description,
        "Tags": ", ".join(metadata.tags),
        "Start order": f"{metadata.start_order}{delay}" if metadata.start_order else "",
        "Protected": "yes" if metadata.protected else "",
        "Backup": "optional" if metadata.backup_optional else "",
        "Template": "yes" if metadata.template else "",
    }
    return {label: value for label, value in rows.items() if value}


def split_list(text: str) -> list[str]:
    """Split an option's value at commas, semicolons and spaces."""
    return re.findall(r"[^,;\s]+", text)


def split_guests(words: Iterable[str]) -> tuple[str, ...]:
    """Return the names in arguments that may each have several, separated by commas."""
    return tuple(name for word in words for name in split_commas(word))


def read_password(name: str) -> str:
    """Return the password in a file. Raises SlipwayError."""
    if password := read_password_file(name, MAX_PASSWORD_FILE_BYTES):
        # A keyboard types "ü" as one code point, and some systems save it as two.
        return unicodedata.normalize("NFC", password)
    raise SlipwayError("the file holds no password", where=name, code=ErrorCode.INVALID)


def read_ssh_keys(values: Iterable[str]) -> list[str]:
    """Return the keys of values that are each a key or the name of a file. Raises SlipwayError."""
    keys = []
    for value in values:
        # A private key must not reach an error message as the name of a file.
        is_key = "\n" in value or re.search(r"(^|\s)(ssh|ecdsa|sk)-\S+\s", value)
        found = list_key_lines(value if is_key else read_key_list(value, MAX_KEY_FILE_BYTES))
        if not found:
            raise SlipwayError("the file holds no SSH key", where=value, code=ErrorCode.INVALID)
        for number, line in found.items():
            try:
                keys.append(check_public_key(line))
            except ValueError as error:
                where = "--ssh-key" if is_key else f"--ssh-key {value}, line {number}"
                raise SlipwayError(str(error), where=where, code=ErrorCode.INVALID) from None
    return list(dict.fromkeys(keys))


def resolve_image(reference: str) -> str:
    """Make the path of an image absolute. Other references are returned unchanged."""
    is_path = reference.startswith(("/", "./", "../")) or (
        "://" not in reference and Path(reference).is_file()
    )
    return str(Path(reference).resolve()) if is_path else reference
