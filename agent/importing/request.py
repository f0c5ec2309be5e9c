"""The request and the result of an import."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Annotated, Literal

from pydantic import AfterValidator

from agent.core.field_types import check_absolute
from agent.core.operation import ChangeRequest, Plan
from agent.core.request_fields import Option
from agent.guests.model import GuestName
from agent.guests.networking import CONNECT_COPY
from agent.guests.numbers.model import NEW_NUMBER, GuestNumber


class ImportRequest(ChangeRequest):
    """A file on the node that runs the operation, and how to import it.

    Attributes:
        name: Replaces the guest's name.
        new_identity: The guest gets a new UUID and new MAC addresses, and is disconnected.
        bridges: This node's bridge for each network of the source. The key "NETWORK.VLAN" selects
            the NICs in that VLAN and removes their tag; the key "" selects all others.
    """

    file: Annotated[Path, AfterValidator(check_absolute)]
    name: GuestName | None = None
    new_identity: bool = False
    connect: Annotated[bool, CONNECT_COPY] = False
    start_at_boot: Annotated[bool, Option("start it when its node boots")] = False
    storage: Annotated[
        str | None, Option("storage for the disks; default: as for a new guest", "STORAGE")
    ] = None
    number: Annotated[
        GuestNumber | None,
        replace(NEW_NUMBER, help="its VMID; default: the source's, if that is free"),
    ] = None
    bridges: dict[str, str] = {}
    system: Annotated[str, Option("the VM, if an OVF has several", "ID")] = ""
    disk_bus: Annotated[
        Literal["", "virtio", "scsi", "sata", "ide"], Option("bus of the disks, except in a backup")
    ] = ""
    firmware: Annotated[Literal["", "bios", "uefi"], Option("firmware, except in a backup")] = ""


class ImportResult(Plan):
    """The new guest, the settings of the source that it lacks, and what it may notice."""

    kind: Literal["vm", "container"]
    name: str
    left_out: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
