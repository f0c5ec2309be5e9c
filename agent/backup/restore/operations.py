"""The operation `slipway backup restore`."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from agent.access.model import NEW_POOL, PoolName
from agent.backup.lookup import find_own_backup
from agent.backup.model import KINDS
from agent.backup.options import FROM, NAMED_TARGET, TIME
from agent.backup.permissions import RestoreScope
from agent.backup.restore import executor
from agent.backup.restore.model import RestoreChanges
from agent.backup.restore.source import open_backup
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.operation import ChangeRequest, Plan, operation
from agent.core.request_fields import OPEN, Open, Option
from agent.guest_model.lxc.model import MIN_DISK_BYTES
from agent.guests.networking import CONNECT_COPY
from agent.guests.numbers.model import NEW_NUMBER, GuestNumber
from agent.guests.vm.model import NewName
from agent.ownership.identity import identify
from agent.ownership.keys import make_guest_key


class RestoreRequest(ChangeRequest):
    """A backup to restore. The defaults are the newest one, its name, and its storages.

    Attributes:
        disk_storages: Other storages for single disks of a VM, by their targets.
        size_bytes: The size of a container's root disk.
        volume_prefix: A VM's volumes are named PREFIX-0 and so on.
    """

    guest: Open[str]
    target: Annotated[str, NAMED_TARGET, FROM]
    time: Annotated[str | None, OPEN, TIME] = None
    name: Annotated[
        str | None, OPEN, Option("name of the restored guest", "NAME", "as", dest="name")
    ] = None
    storage: Annotated[
        str | None, OPEN, Option("storage for its disks; default: as in the backup", "STORAGE")
    ] = None
    number: Annotated[GuestNumber | None, OPEN, NEW_NUMBER] = None
    pool: Annotated[PoolName | None, OPEN, NEW_POOL] = None
    connect: Annotated[bool, OPEN, CONNECT_COPY] = False
    disk_storages: Open[dict[str, str]] = {}
    volume_prefix: Open[NewName | None] = None
    size_bytes: Open[
        Annotated[int, Field(ge=MIN_DISK_BYTES, lt=1 << 60, multiple_of=512)] | None
    ] = None


@operation(
    "backup.restore", role=Role.ADMINISTRATOR, changes=True, task=True, scope=RestoreScope("vm")
)
def restore_backup(request: RestoreRequest) -> Plan:
    """Restore a guest; it is not started."""
    if request.name and request.name != request.guest:
        guests = (identify(make_guest_key(kind, request.guest)) for kind in KINDS)
        guest = next((each for each in guests if each.identity), None)
        own = guest and find_own_backup(request.target, guest, request.time, ClusterSnapshot())
        # An existing guest may have had another name at that time.
        if own and own.guest != request.guest:
            request = request.model_copy(update={"guest": own.guest, "time": own.time})
    changes = RestoreChanges(
        request.storage,
        request.disk_storages,
        request.size_bytes,
        request.volume_prefix,
        request.connect,
    )
    with open_backup(request.target, request.guest, request.time) as source:
        return executor.restore_guest(
            source,
            request.name or request.guest,
            changes,
            dry_run=request.dry_run,
            number=request.number,
            pool=request.pool,
        )
