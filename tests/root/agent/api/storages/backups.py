"""Backups and restores through the API."""

from __future__ import annotations

from agent.api.backups import restore_steps
from agent.api.guests import find_guest
from agent.api.tasks import start_task
from agent.core.caller import acting_as

DUMP = "/nodes/node1/vzdump"


def restore(api, vmid, archive, **values):
    with acting_as(api.caller):
        name, steps = restore_steps("container", vmid, "node1", archive, **values)
        api.finish(start_task("vzrestore", vmid, "node1", steps))
        assert find_guest(vmid).name == name
    return name
