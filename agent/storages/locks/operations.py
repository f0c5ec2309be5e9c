"""The operation with which a member finds out whether another's lock is abandoned."""

from __future__ import annotations

from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.storages.locks.local import is_changing
from agent.storages.model import VolumeGroup


class GroupRequest(Request):
    """A shared volume group."""

    volume_group: VolumeGroup


@operation("storage.is-changing", role=Role.OPERATOR, changes=False)
def is_group_changing(request: GroupRequest) -> bool:
    """Return whether this node may still write to the metadata of a shared volume group."""
    return is_changing(request.volume_group)
