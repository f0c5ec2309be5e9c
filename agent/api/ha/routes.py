"""HA resources, which are the HA-managed guests."""

from __future__ import annotations

from http import HTTPStatus
from typing import Annotated, Literal

from pydantic import Field

from agent.api.errors import ApiError, invalid
from agent.api.guests import GuestRef, find_guest
from agent.api.ha.state import (
    RESOURCE_TYPES,
    format_sid,
    has_no_failback,
    list_resources,
    read_overview,
)
from agent.api.notices import NoEffect, report_no_effect
from agent.api.parameters import Flag, NodeName, Parameters, Words
from agent.api.properties import OptionTexts
from agent.api.routing import route
from agent.api.spellings.operations import Text, WriteGuestRequest, write_guest_spellings
from agent.api.spellings.texts import check_deletable, merge_texts, read_texts
from agent.api.steps import Step
from agent.api.tasks import start_task
from agent.configuration.store import list_member_names
from agent.core.caller import Role
from agent.guests.container.migration import departure
from agent.guests.container.migration.operations import migrate_to_node
from agent.guests.vm.migration.operations import MigrateRequest, migrate_vm
from agent.ha import operations
from agent.ha.model import HaGuest, HaOverview
from agent.runtime.dispatch.router import call

RESOURCES = "/cluster/ha/resources"
Count = Annotated[int, Field(ge=0, le=1000)]


class ListParameters(Parameters):
    """The only type to list."""

    type: Literal["vm", "ct"] | None = None


class IdParameters(Parameters):
    """An HA resource."""

    sid: str = Field(pattern=r"^((vm|ct):)?[1-9][0-9]{2,8}$", description="vm:100, ct:100 or 100.")

    @property
    def vmid(self) -> int:
        """The guest's VMID."""
        return int(self.sid.rpartition(":")[2])

    def names(self, guest: GuestRef) -> bool:
        """Return whether the ID is that of this guest."""
        return self.sid in (str(guest.vmid), format_sid(guest))


class ResourceOptions(IdParameters):
    """The options of an HA resource."""

    state: Literal["started", "enabled", "stopped", "disabled"] | None = None
    group: str | None = None
    failback: Flag | None = Field(None, description="With 0, it overrides the group's failback.")
    max_restart: Count | None = Field(None, description="By default, there is no limit.")
    max_relocate: Count | None = Field(None, description="Every allowed node is tried.")
    comment: Text | None = None


class CreateParameters(ResourceOptions, ListParameters):
    """A new HA resource."""


class UpdateParameters(ResourceOptions):
    """New options of an HA resource."""

    delete: Words = ()


class DeleteParameters(IdParameters):
    """An HA resource to remove."""

    purge: Annotated[
        Flag, NoEffect("rules on resource affinity are kept, and also hold without HA", ("0",))
    ] = True


class MigrateParameters(IdParameters):
    """The destination of an HA resource."""

    node: NodeName


@route("GET", RESOURCES)
def list_ha_resources(params: ListParameters) -> list[dict[str, object]]:
    """List the HA-managed guests."""
    texts = read_texts("ha-guest")
    return [
        _describe(guest, resource, texts.get(guest.key, {}))
        for guest, resource in list_resources(read_overview())
        if params.type in (None, RESOURCE_TYPES[guest.kind])
    ]


@route("GET", RESOURCES + "/{sid}")
def read_ha_resource(params: IdParameters) -> dict[str, object]:
    """Return the HA settings of a guest."""
    guest, resource = _find_resource(read_overview(), params)
    return _describe(guest, resource, read_texts("ha-guest").get(guest.key, {}))


@route("POST", RESOURCES, Role.ADMINISTRATOR)
def add_ha_resource(params: CreateParameters) -> None:
    """Make a guest HA-managed."""
    guest = find_guest(params.vmid)
    if not params.names(guest) or params.type not in (None, RESOURCE_TYPES[guest.kind]):
        raise invalid("sid", f"the guest's ID is {format_sid(guest)}")
    texts = merge_texts({}, _list_recorded(params))
    request = operations.AddGuestRequest(
        guest=guest.name,
        group=params.group or None,
        failback=_fails_back(params.group, texts),
        stopped=params.state in ("stopped", "disabled"),
        max_restarts=params.max_restart,
    )
    call(operations.add_ha_guest, request)
    _write_texts(guest, texts)


@route("PUT", RESOURCES + "/{sid}", Role.ADMINISTRATOR)
def change_ha_resource(params: UpdateParameters) -> None:
    """Change the HA settings of a guest, or the state in which it is kept."""
    deleted = params.delete
    check_deletable(deleted, "group", "failback", "max_restart", "max_relocate", "comment")
    guest, resource = _find_resource(read_overview(), params)
    old = read_texts("ha-guest").get(guest.key, {})
    texts = merge_texts(old, _list_recorded(params), deleted)
    group = "" if "group" in deleted else params.group
    group = None if group == (resource.group or "") else group
    is_kept = group is None and params.failback is None and "failback" not in deleted
    request = operations.SetGuestRequest(
        guest=guest.name,
        group=group,
        failback=(
            None if is_kept else _fails_back(resource.group if group is None else group, texts)
        ),
        stopped=None if params.state is None else params.state in ("stopped", "disabled"),
        max_restarts="unlimited" if "max_restart" in deleted else params.max_restart,
    )
    call(operations.change_ha_guest, request)
    _write_texts(guest, texts)


@route("DELETE", RESOURCES + "/{sid}", Role.ADMINISTRATOR)
def remove_ha_resource(params: DeleteParameters) -> None:
    """Remove a guest from HA. It keeps running."""
    guest, _ = _find_resource(read_overview(), params)
    call(operations.remove_ha_guest, operations.HaGuestRequest(guest=guest.name))
    _write_texts(guest, {})


@route("POST", RESOURCES + "/{sid}/migrate", Role.OPERATOR)
def migrate_ha_resource(params: MigrateParameters) -> dict[str, str]:
    """Start to move an HA-managed guest to another node."""
    guest, _ = _find_resource(read_overview(), params)
    step: Step = (migrate_vm, MigrateRequest(guest=guest.name, node=params.node))
    if guest.kind == "container":
        step = (migrate_to_node, departure.MigrateRequest(name=guest.name, node=params.node))
    start_task("hamigrate", guest.vmid, guest.node, [step])
    return {"sid": format_sid(guest), "requested-node": params.node}


def _find_resource(overview: HaOverview, params: IdParameters) -> tuple[GuestRef, HaGuest]:
    if found := [pair for pair in list_resources(overview) if params.names(pair[0])]:
        return found[0]
    raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"no such resource '{params.sid}'")


def _fails_back(group: str | None, texts: OptionTexts) -> bool:
    if not group or texts.get("failback") == "0":
        return False
    written = read_texts("ha-group").get(group, {})
    if "nofailback" in written:
        return written["nofailback"] != "1"
    return not has_no_failback(read_overview(), group, written)


def _list_recorded(params: ResourceOptions) -> dict[str, object]:
    """Pacemaker tries all other nodes, so only the clients' default may ask for fewer attempts."""
    limit, others = params.max_relocate, len(list_member_names()) - 1
    if limit is not None and limit != 1 and limit < others:
        raise invalid("max_relocate", f"every allowed node is tried, so use at least {others}")
    if limit == 1 and limit < others:
        report_no_effect("max_relocate=1", "every allowed node is tried")
    state = params.state and ("disabled" if params.state == "disabled" else "")
    return {"state": state, **params.model_dump(include={"failback", "max_relocate", "comment"})}


def _write_texts(guest: GuestRef, texts: dict[str, str]) -> None:
    if read_texts("ha-guest").get(guest.key, {}) != texts:
        request = WriteGuestRequest(kind=guest.kind, name=guest.name, texts=texts)
        call(write_guest_spellings, request)


def _describe(guest: GuestRef, resource: HaGuest, texts: OptionTexts) -> dict[str, object]:
    is_disabled = resource.wanted == "stopped" and texts.get("state") == "disabled"
    values = {
        "sid": format_sid(guest),
        "type": RESOURCE_TYPES[guest.kind],
        "state": "disabled" if is_disabled else resource.wanted,
        "group": resource.group,
        "max_restart": resource.max_restarts,
        # Ansible compares it with its default, which is empty.
        "comment": texts.get("comment", ""),
        **{key: int(texts[key]) for key in ("max_relocate", "failback") if key in texts},
    }
    return {key: value for key, value in values.items() if value is not None}
