"""The request and the result of an import."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Literal

from pydantic import AfterValidator

from agent.core.field_types import check_absolute
from agent.core.operation import ChangeRequest, Plan
from agent.guests.model import GuestName


class ImportRequest(ChangeRequest):
    """A file on the node that runs the operation, and how to import it.

    Attributes:
        name: Replaces the guest's name.
        new_identity: The guest gets a new UUID and new MAC addresses.
        bridges: This node's bridge for each network of the source. The key "NETWORK.VLAN" selects
            the NICs in that VLAN and removes their tag; the key "" selects all others.
        system: The ID of the VM in an OVF file that has several.
        disk_bus, firmware: Replace those of an OVF file, VMX file or disk image.
    """

    file: Annotated[Path, AfterValidator(check_absolute)]
    name: GuestName | None = None
    new_identity: bool = False
    storage: str | None = None
    bridges: dict[str, str] = {}
    system: str = ""
    disk_bus: Literal["", "virtio", "scsi", "sata"] = ""
    firmware: Literal["", "bios", "uefi"] = ""


class ImportResult(Plan):
    """The new guest, the settings of the source that it lacks, and what it may notice."""

    kind: Literal["vm", "container"]
    name: str
    left_out: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
