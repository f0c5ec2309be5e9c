"""The options and output that VMs and containers share."""

from __future__ import annotations

import argparse
import re
from typing import Any

from agent.guest_model.metadata import GuestMetadata


def add_metadata_options(parser: argparse.ArgumentParser) -> None:
    """Add the options for the fields of agent.guests.metadata.MetadataRequest."""
    group = parser.add_argument_group("metadata")
    group.add_argument(
        "--tags",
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
