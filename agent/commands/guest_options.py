"""The options and output that VMs and containers share."""

from __future__ import annotations

import argparse
import re
from collections.abc import Iterable
from typing import Any

from agent.commands.input_files import read_text_file
from agent.core.cli_options import ListOption
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.ssh_keys import check_public_key, list_key_lines
from agent.definitions.guest_model.metadata import GuestMetadata

MAX_KEY_FILE_BYTES = 256 * 1024
MAX_PASSWORD_FILE_BYTES = 4096


def add_metadata_options(parser: argparse.ArgumentParser) -> None:
    """Add the options for the fields of agent.guests.metadata.MetadataRequest."""
    group = parser.add_argument_group("metadata")
    group.add_argument(
        "--tags",
        action=ListOption,
        type=split_list,
        metavar="TAG,...",
        help="replace the tags; an empty value removes them",
    )
    group.add_argument("--description", metavar="TEXT", help="notes about the guest")
    group.add_argument(
        "--start-order",
        type=int,
        metavar="NUMBER",
        help="guests with lower numbers start earlier at boot; 0 starts after all of those",
    )
    group.add_argument(
        "--start-delay",
        type=int,
        metavar="SECONDS",
        help="time between its start and that of the guests with the next number",
    )
    group.add_argument(
        "--protected",
        action=argparse.BooleanOptionalAction,
        help="prevent the deletion of the guest and its disks",
    )


def add_number_option(parser: argparse.ArgumentParser) -> None:
    """Add the option for a new guest's number."""
    parser.add_argument(
        "--number", type=int, help="the new guest's number (its VMID); default: a free one"
    )


def select_metadata(options: argparse.Namespace) -> dict[str, Any]:
    """Return the values of those options, as arguments of a request."""
    names = ("tags", "description", "start_order", "start_delay", "protected")
    return {name: getattr(options, name) for name in names}


def describe_metadata(metadata: GuestMetadata) -> dict[str, str]:
    """Return the rows of `show` for the metadata that is set, by label."""
    delay = f", then {metadata.start_delay} s delay" if metadata.start_delay else ""
    rows = {
        "Description": metadata.description,
        "Tags": ", ".join(metadata.tags),
        "Start order": f"{metadata.start_order}{delay}" if metadata.start_order else "",
        "Protected": "yes" if metadata.protected else "",
        "Template": "yes" if metadata.template else "",
    }
    return {label: value for label, value in rows.items() if value}


def split_list(text: str) -> list[str]:
    """Split an option's value at commas, semicolons and spaces."""
    return re.findall(r"[^,;\s]+", text)


def read_password(name: str) -> str:
    """Return the password in a file. Raises SlipwayError."""
    if password := read_text_file(name, MAX_PASSWORD_FILE_BYTES).rstrip("\n"):
        return password
    raise SlipwayError("the file holds no password", where=name, code=ErrorCode.INVALID)


def read_ssh_keys(values: Iterable[str]) -> list[str]:
    """Return the keys of values that are each a key or the name of a file. Raises SlipwayError."""
    keys = []
    for value in values:
        # A private key must not reach an error message as the name of a file.
        is_key = "\n" in value or re.search(r"(^|\s)(ssh|ecdsa|sk)-\S+\s", value)
        found = list_key_lines(value if is_key else read_text_file(value, MAX_KEY_FILE_BYTES))
        if not found:
            raise SlipwayError("the file holds no SSH key", where=value, code=ErrorCode.INVALID)
        for number, line in found.items():
            try:
                keys.append(check_public_key(line))
            except ValueError as error:
                where = "--ssh-key" if is_key else f"--ssh-key {value}, line {number}"
                raise SlipwayError(str(error), where=where, code=ErrorCode.INVALID) from None
    return list(dict.fromkeys(keys))


def add_pool_option(parser: argparse.ArgumentParser) -> None:
    """Add the option for a new guest's pool."""
    parser.add_argument(
        "--pool", metavar="POOL", help="pool of guests for the new guest; see `slipway pool`"
    )
