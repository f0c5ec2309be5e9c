"""Record the disk of a mirror, with the UUID that partitioning has chosen."""

from __future__ import annotations

from pathlib import Path

from agent.node import drbd
from agent.node.disk.execute import read_first_partition_uuid
from installer.execute.files import write_files
from installer.plan.model import OfferMirrorDisk, PlannedFile


def write_offer(action: OfferMirrorDisk, target: Path) -> None:
    """Write the mirror's file into the target. Raises SlipwayError."""
    offer = drbd.DiskOffer(partition=read_first_partition_uuid(action.disk), network=action.network)
    path = str(drbd.locate_offer(action.name))
    write_files([PlannedFile(path=path, content=offer.model_dump_json())], target)
