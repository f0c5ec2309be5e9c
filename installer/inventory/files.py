"""Reads an inventory that a user has saved."""

from __future__ import annotations

import re
from pathlib import Path

from pydantic import ValidationError

from agent.core.bounded import read_bounded
from agent.core.errors import SlipwayError
from agent.core.text_encoding import decode_file
from agent.core.toml_errors import explain_problem, explain_syntax
from installer.inventory.model import Inventory

MAXIMUM_INVENTORY_BYTES = 16 << 20


def read_inventory_file(path: Path) -> Inventory:
    """Read the output of `slipway inventory`. Raises SlipwayError."""
    text = decode_file(read_bounded(path, MAXIMUM_INVENTORY_BYTES), path)
    try:
        return Inventory.model_validate_json(text)
    except ValidationError as error:
        reason = error.errors()[0]
        location = ".".join(map(str, reason["loc"])) or "the file"
        cause = _explain_json(reason["msg"], text)
        raise SlipwayError(
            f"this is not an inventory: {location}: {explain_problem(reason)}{cause}",
            where=str(path),
            hint="Create one on the server with: slipway inventory > inventory.json\n"
            "In the ISO image's shell, the command is: python3 -m installer inventory",
        ) from None


def _explain_json(message: str, text: str) -> str:
    line = re.search(r"at line ([1-9]\d*) column", message)
    return explain_syntax(text, int(line[1])) if line else ""
