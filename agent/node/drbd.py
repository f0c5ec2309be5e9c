"""The disks that the installer has set aside for mirrors, until the cluster has taken them."""

from __future__ import annotations

from pathlib import Path
from typing import Literal
from uuid import UUID

from pydantic import IPvAnyNetwork, ValidationError

from agent.core.errors import SlipwayError
from agent.core.model import Model

# Only a node that has or had a mirror has this directory.
OFFERS = Path("/etc/slipway/drbd")
# A mirror's disk has one GPT partition of this type.
PARTITION_TYPE = "7c1f5a52-3d0e-4b6f-9a47-d2b8e1c6f084"
MIN_DISK_BYTES = 1 << 30


class DiskOffer(Model):
    """A partition for the mirror after which its file is named."""

    schema_version: Literal[1] = 1
    partition: UUID
    network: IPvAnyNetwork | None = None
    is_formatted: bool = False


def locate_offer(name: str) -> Path:
    """Return the file for a mirror."""
    return OFFERS / f"{name}.json"


def read_offers() -> dict[str, DiskOffer]:
    """Read the offers by their mirrors' names. Raises SlipwayError or OSError."""
    try:
        paths = sorted(OFFERS.glob("[!.]*.json"))
        return {path.stem: DiskOffer.model_validate_json(path.read_bytes()) for path in paths}
    except ValidationError as error:
        raise SlipwayError("a file for a new mirror is damaged", where=str(OFFERS)) from error
