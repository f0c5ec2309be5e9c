"""HA groups."""

from __future__ import annotations

import re
from contextlib import suppress
from http import HTTPStatus
from typing import Literal

from pydantic import Field

from agent.api.errors import ApiError, invalid
from agent.api.ha.state import has_no_failback, list_resources, read_overview
from agent.api.parameters import Flag, Parameters, Words, split_words
from agent.api.properties import OptionTexts
from agent.api.routing import route
from agent.api.spellings.operations import Text
from agent.api.spellings.texts import check_deletable, merge_texts, read_texts, write_texts
from agent.core.caller import Role
from agent.ha import operations
from agent.ha.model import HaGroup, HaOverview
from agent.ha.plan import GROUP_NAME_PATTERN, MAX_PRIORITY
from agent.runtime.dispatch.router import call

GROUPS = "/cluster/ha/groups"


class IdParameters(Parameters):
    """An HA group."""

    group: str = Field(pattern=f"^{GROUP_NAME_PATTERN.pattern}$")


class GroupOptions(IdParameters):
    """The options of an HA group."""

    nodes: Text | None = Field(None, description="NODE or NODE:PRIORITY; the highest is preferred.")
    restricted: Flag | None = None
    nofailback: Flag | None = None
    comment: Text | None = None


class CreateParameters(GroupOptions):
    """A new HA group."""

    type: Literal["group"] = "group"


class UpdateParameters(GroupOptions):
    """New options of an HA group."""

    delete: Words = ()


@route("GET", GROUPS)
def list_groups(_params: Parameters) -> list[dict[str, object]]:
    """List the HA groups."""
    overview, texts = read_overview(), read_texts("ha-group")
    return [_describe(overview, each, texts.get(each.name, {})) for each in overview.groups]


@route("GET", GROUPS + "/{group}")
def read_group(params: IdParameters) -> dict[str, object]:
    """Return an HA group."""
    overview = read_overview()
    group = _find_group(overview, params.group)
    return _describe(overview, group, read_texts("ha-group").get(group.name, {}))


@route("POST", GROUPS, Role.ADMINISTRATOR)
def create_group(params: CreateParameters) -> None:
    """Create an HA group."""
    nodes = parse_nodes(params.nodes or "")
    if any(each.name == params.group for each in read_overview().groups):
        message = f"ha group '{params.group}' already exists"
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message)
    restricted = bool(params.restricted)
    request = operations.SetGroupRequest(name=params.group, nodes=nodes, restricted=restricted)
    call(operations.save_ha_group, request)
    write_texts("ha-group", params.group, merge_texts({"nofailback": "0"}, _list_recorded(params)))


@route("PUT", GROUPS + "/{group}", Role.ADMINISTRATOR)
def change_group(params: UpdateParameters) -> None:
    """Change an HA group. Its guests move if the new priorities require it."""
    check_deletable(params.delete, "comment", "restricted", "nofailback")
    overview = read_overview()
    old = _find_group(overview, params.group)
    before = read_texts("ha-group").get(old.name, {})
    nodes = old.nodes if params.nodes is None else parse_nodes(params.nodes)
    is_kept = params.restricted is None and "restricted" not in params.delete
    restricted = old.restricted if is_kept else bool(params.restricted)
    if (nodes, restricted) != (old.nodes, old.restricted):
        request = operations.SetGroupRequest(name=old.name, nodes=nodes, restricted=restricted)
        call(operations.save_ha_group, request)
    reset = {"nofailback": "0"} if "nofailback" in params.delete else {}
    texts = reset | merge_texts(before, _list_recorded(params), params.delete)
    stays = has_no_failback(overview, old.name, texts)
    if stays != has_no_failback(overview, old.name, before):
        _set_failback(overview, old.name, not stays)
    write_texts("ha-group", old.name, texts)


@route("DELETE", GROUPS + "/{group}", Role.ADMINISTRATOR)
def delete_group(params: IdParameters) -> None:
    """Delete an HA group that has no guests."""
    name = _find_group(read_overview(), params.group).name
    call(operations.remove_ha_group, operations.GroupRequest(name=name))
    write_texts("ha-group", name, {})


def parse_nodes(text: str) -> dict[str, int]:
    """Return the priorities. Slipway's begin at 1, so if one is 0, all rise. Raises ApiError."""
    words = [re.fullmatch(r"([^:]+)(?::([0-9]{1,4}))?", word) for word in split_words(text)]
    nodes = {match[1]: int(match[2] or 0) for match in words if match}
    if not nodes or len(nodes) != len(words):
        raise invalid("nodes", "name each node once, as NODE or NODE:PRIORITY")
    offset = int(0 in nodes.values())
    if max(nodes.values()) + offset > MAX_PRIORITY:
        raise invalid("nodes", f"the highest priority is {MAX_PRIORITY - offset}")
    return {node: priority + offset for node, priority in nodes.items()}


def _set_failback(overview: HaOverview, group: str, failback: bool) -> None:
    texts = read_texts("ha-guest")
    for guest, resource in list_resources(overview):
        wanted = failback and texts.get(guest.key, {}).get("failback") != "0"
        if resource.group == group and resource.failback != wanted:
            request = operations.SetGuestRequest(guest=guest.name, failback=wanted)
            call(operations.change_ha_guest, request)


def _find_group(overview: HaOverview, name: str) -> HaGroup:
    if found := [each for each in overview.groups if each.name == name]:
        return found[0]
    raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"no such ha group '{name}'")


def _list_recorded(params: GroupOptions) -> dict[str, object]:
    return params.model_dump(include={"nodes", "nofailback", "comment"})


def _describe(overview: HaOverview, group: HaGroup, texts: OptionTexts) -> dict[str, object]:
    nodes = ",".join(f"{node}:{priority}" for node, priority in sorted(group.nodes.items()))
    with suppress(ApiError):
        nodes = texts["nodes"] if parse_nodes(texts.get("nodes", "")) == group.nodes else nodes
    return {
        "group": group.name,
        "type": "group",
        "nodes": nodes,
        "restricted": int(group.restricted),
        "nofailback": int(has_no_failback(overview, group.name, texts)),
        **({"comment": texts["comment"]} if "comment" in texts else {}),
    }
