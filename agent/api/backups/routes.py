"""Backs up guests on request."""

from __future__ import annotations

import re
from typing import Annotated, Literal

from pydantic import Field

from agent.access.rights import pool_of, read_rights
from agent.api.backups.options import BackupOptions, Vmids, parse_retention
from agent.api.errors import invalid
from agent.api.guests import GuestRef, find_guest, list_guests
from agent.api.inventory import call_as_reader
from agent.api.notices import NoEffect, report_no_effect
from agent.api.parameters import Flag, NodeParameters
from agent.api.routing import route
from agent.api.storages.catalogue import find_storage
from agent.api.tasks import start_task
from agent.backup.operations import BackupRequest, create_backups
from agent.core.caller import Role, current_caller
from agent.core.operation import Request
from agent.monitoring.inventory.node.operations import read_node_usage
from agent.runtime.dispatch.router import admit
from agent.storage.volumes.query import DEFAULT_STORAGE


class DumpParameters(BackupOptions, NodeParameters):
    """The guests to back up. Those of other nodes are skipped."""

    pool: str | None = None
    exclude: Vmids = ()
    mode: Literal["snapshot", "suspend", "stop"] = Field(
        "snapshot", description="Running guests support only snapshot."
    )
    notes: str = Field(
        "",
        alias="notes-template",
        max_length=256,
        description="It may contain {{guestname}}, {{vmid}} and {{node}}.",
    )
    remove: Flag = Field(True, description="With 0, no older backup is deleted.")
    protected: Literal["0"] | None = None
    notifications: Annotated[
        Literal["auto", "notification-system"] | None,
        NoEffect("only a job's failure raises an alert", ("auto",)),
    ] = Field(None, alias="notification-mode")


@route("POST", "/nodes/{node}/vzdump", Role.ADMINISTRATOR)
def back_up_guests(params: DumpParameters) -> str:
    """Back up guests of a node. The answer is OK instead of a task if the node has none of them."""
    keep = parse_retention(params.retention)
    guests = [guest for guest in _select_guests(params) if guest.node == params.node]
    if not guests:
        return "OK"
    storage = find_storage(params.storage or DEFAULT_STORAGE, params.node)
    storage.require_content("backup", "storage")
    if params.mode != "snapshot":
        active = call_as_reader(read_node_usage, Request(), params.node).active
        if running := [guest.vmid for guest in guests if guest.key in active]:
            raise invalid("mode", f"the guest {running[0]} is running, so use snapshot")
    if not params.remove and keep != parse_retention(None):
        report_no_effect(f"prune-backups={params.retention}", "remove=0 keeps all backups")
    request = BackupRequest(
        target=storage.name,
        guests=tuple(guest.name for guest in guests),
        keep=keep if params.remove else parse_retention(None),
        notes={guest.name: _expand_notes(params.notes, guest) for guest in guests if params.notes},
        forward=False,
    )
    admit(create_backups, request, current_caller())
    subject = guests[0].vmid if len(guests) == 1 else ""
    # A dry run would take too long, and one guest's problem must not stop the others.
    return start_task("vzdump", subject, params.node, [(create_backups, request)], keep_going=True)


def _select_guests(params: DumpParameters) -> list[GuestRef]:
    is_all = params.all or (params.exclude and not params.pool and not params.vmid)
    if sum(map(bool, (params.vmid, is_all, params.pool))) != 1:
        raise invalid("vmid", "give exactly one of vmid, all and pool")
    visible, rights, caller = {x.vmid: x for x in list_guests()}, read_rights(), current_caller()
    if params.vmid:
        guests = [visible.get(vmid) or find_guest(vmid) for vmid in dict.fromkeys(params.vmid)]
    elif params.pool:
        if params.pool not in rights.config.pools:
            raise invalid("pool", "the pool does not exist")
        guests = [guest for guest in visible.values() if pool_of(guest.key) == params.pool]
    else:
        guests = [
            x
            for x in visible.values()
            if rights.role_for_guest(caller, x.key) >= Role.ADMINISTRATOR
        ]
    return [guest for guest in guests if guest.vmid not in params.exclude]


def _expand_notes(template: str, guest: GuestRef) -> str:
    values = {"guestname": guest.name, "vmid": str(guest.vmid), "node": guest.node}

    def expand(match: re.Match[str]) -> str:
        if match[1] not in values:
            raise invalid("notes-template", f"the variables are {', '.join(values)}")
        return values[match[1]]

    return re.sub(r"\{\{(.*?)\}\}", expand, template)
