"""The operations that import a guest from another system."""

from __future__ import annotations

from pathlib import Path

from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.guests.images.store import list_importable_files
from agent.importing.request import ImportRequest, ImportResult


@operation("guest.import-files", role=Role.ADMINISTRATOR, changes=False)
def list_files(_request: Request) -> list[Path]:
    """List the files in this node's storages that can be imported."""
    return list_importable_files()


@operation("guest.import", role=Role.ADMINISTRATOR, changes=True, task=True)
def import_guest(request: ImportRequest) -> ImportResult:
    """Create a stopped guest from a backup, an OVA, OVF or VMX file, or a disk image."""
    # Hooks run `slipway guest` at every start of a guest, and need none of the parsers.
    from agent.importing.creation import import_file

    return import_file(request)
