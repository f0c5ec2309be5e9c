"""The operation that imports a guest from another system."""

from __future__ import annotations

from agent.core.caller import Role
from agent.core.operation import operation
from agent.importing.request import ImportRequest, ImportResult


@operation("guest.import", role=Role.ADMINISTRATOR, changes=True, task=True)
def import_guest(request: ImportRequest) -> ImportResult:
    """Create a stopped guest from a backup, an OVA, OVF or VMX file, or a disk image."""
    # Hooks run `slipway guest` at every start of a guest, and need none of the parsers.
    from agent.importing.creation import import_file

    return import_file(request)
