"""Tries the further LUNs and portals of a shared volume group, which cannot lose them in use."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

from agent.core.command_plan import run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.wait import wait_until
from agent.storage import connection, luns
from agent.storage.management.new_disks import read_new_disk
from agent.storage.model import SharedLvm, Storage


def try_extension(name: str, old: Storage | None, new: Storage | None) -> None:
    """Connect what is new, or restore the old connection and raise SlipwayError."""
    if not isinstance(old, SharedLvm) or not isinstance(new, SharedLvm):
        raise SlipwayError(
            f"this node does not have the storage {name}",
            hint="Run the command on a member that has it.",
            code=ErrorCode.NOT_FOUND,
        )
    wwids, portals = _subtract(new.wwids, old.wwids), _subtract(new.portals, old.portals)
    added = new.model_copy(update={"wwids": wwids, "portals": portals})
    try:
        connection.connect_storage(name, new)
        what = f"a session with {', '.join(portals)}"
        wait_until(lambda: luns.has_sessions(added), luns.LOGIN_SECONDS, what, pause=1)
        for path in added.lun_paths:
            if not luns.is_in_group(new, path):
                read_new_disk(path, old.lun_paths)
    except BaseException:
        with suppress(SlipwayError):
            run_plan(luns.plan_disconnect_luns(name, added, log_out=True))
        connection.connect_storage(name, old)
        raise


def _subtract(new: Collection[str], old: Collection[str]) -> tuple[str, ...]:
    return tuple(each for each in new if each not in old)
